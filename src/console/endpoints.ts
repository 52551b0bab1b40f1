import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isMainThread, threadId } from 'node:worker_threads'
import { PIPES } from './pipe-file.ts'
import { SOCKETS } from './socket-file.ts'
import type { Endpoints } from './socket-server.ts'

/** Those of this system. */
export const endpoints: Endpoints = process.platform === 'win32' ? PIPES : SOCKETS

/** Returns `<pid>.sock` in the default folder, and `<pid>-<threadId>.sock` in a worker thread. Creates the folder. */
export async function defaultPath(): Promise<string> {
  const name = isMainThread ? `${process.pid}.sock` : `${process.pid}-${threadId}.sock`
  return join(await endpoints.createDefaultFolder(), name)
}

/**
 * Returns the paths of all consoles in the default folder, sorted. A path stays there when its process was killed, so
 * some may have no listener.
 *
 * Rejects with `ROLLCALL_CONSOLE_UNTRUSTED` if other users can change the folder.
 */
export async function listSockets(): Promise<string[]> {
  const folder = endpoints.defaultFolder()
  const read = (from: string): Promise<string[]> => readdir(from).catch(() => [])
  if ((await read(folder)).length === 0) return []
  return (await endpoints.inPrivateFolder(folder, read))
    .filter((name) => name.endsWith('.sock'))
    .sort()
    .map((name) => join(folder, name))
}
