import { createServer } from 'node:net'
import type { Server } from 'node:net'
import { resolve } from 'node:path'
import { RollcallError } from '../../errors.ts'
import type { Registry } from '../../registry/registry.ts'
import { argumentError, checkOptions } from '../../tracker/validation.ts'
import { Session } from './session.ts'
import { defaultPath, listenAt } from '../socket-file.ts'
import type { SocketFile } from '../socket-file.ts'

export interface ConsoleOptions {
  /**
   * Path of the Unix socket. Its folder must exist, belong to this user or root, and not be writable by others.
   * Default: `$XDG_RUNTIME_DIR/rollcall/<pid>.sock`. Without `$XDG_RUNTIME_DIR`, the folder is `rollcall-<uid>` in the
   * system's temporary folder.
   */
  readonly path?: string | undefined
}

/**
 * The open console of a registry. It closes with the registry. A user who can open its socket can run any code in this
 * process.
 */
export class Console implements AsyncDisposable {
  /** Absolute path of the socket. */
  readonly path: string
  readonly #server: Server
  readonly #socketFile: SocketFile
  readonly #sessions: Set<Session>
  readonly #detach: () => void
  #closing: Promise<void> | undefined

  /** @internal See `openConsole`. */
  constructor(
    path: string,
    registry: Registry,
    server: Server,
    socketFile: SocketFile,
    sessions: Set<Session>,
  ) {
    this.path = path
    this.#server = server
    this.#socketFile = socketFile
    this.#sessions = sessions
    this.#detach = registry.attach({ close: () => this.#close('the registry has closed') })
  }

  /** Ends all sessions and deletes the socket. Idempotent, never rejects. */
  close(): Promise<void> {
    return this.#close('the console has closed')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #close(reason: string): Promise<void> {
    this.#closing ??= this.#shutDown(reason)
    return this.#closing
  }

  async #shutDown(reason: string): Promise<void> {
    this.#server.close()
    for (const session of this.#sessions) session.close(reason)
    await this.#socketFile.remove()
    this.#detach()
  }
}

/**
 * Opens a console on a Unix socket, for `npx rollcall console` and `attach`. It accepts any number of sessions. They
 * share the registry, and each has its own variables. The console never keeps the process alive.
 *
 * Rejects with `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_CLOSED`, `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_UNTRUSTED` or
 * `ROLLCALL_CONSOLE_IN_USE`.
 *
 *     const { path } = await openConsole(registry)
 */
export async function openConsole(registry: Registry, options: ConsoleOptions = {}): Promise<Console> {
  checkOptions(options, ['path'])
  const { path: given } = options
  if (given !== undefined && (typeof given !== 'string' || given === '' || given.includes('\0'))) {
    throw argumentError('The option path', given, 'must be the path of a socket')
  }
  checkOpen(registry)
  const path = resolve(given ?? (await defaultPath()))
  const sessions = new Set<Session>()
  const server = createServer((socket) => {
    socket.unref()
    const session = new Session(socket, registry)
    sessions.add(session)
    socket.once('close', () => sessions.delete(session))
  })
  const console = new Console(path, registry, server, await listenAt(server, path), sessions)
  server.unref()
  try {
    // The registry may have closed while the socket was created.
    checkOpen(registry)
  } catch (error) {
    await console.close()
    throw error
  }
  return console
}

function checkOpen({ closed }: Registry): void {
  if (closed) throw new RollcallError('ROLLCALL_CLOSED')
}
