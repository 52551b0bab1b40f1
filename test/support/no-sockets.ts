import { ChildProcess } from 'node:child_process'
import { Server, Socket } from 'node:net'

/**
 * Fails each test of the project `unit` that opens a socket or starts a process. Such a test belongs to another
 * project.
 */
const refuse = (what: string) => (): never => {
  throw new Error(
    `a unit test must not ${what}: move the file to a folder of the project sockets, see vitest.config.ts`,
  )
}

Server.prototype.listen = refuse('listen on a socket')
Socket.prototype.connect = refuse('connect a socket')
Reflect.set(ChildProcess.prototype, 'spawn', refuse('start a process'))
