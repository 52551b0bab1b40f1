import { chmod, link, lstat, mkdtemp, rmdir, stat, unlink } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { basename, dirname, join } from 'node:path'
import { RollcallError } from '../base/errors.ts'
import { absent, codeOf, inUse, pathError, statOf, untrusted } from './path-errors.ts'
import {
  createDefaultFolder,
  defaultFolder,
  inPrivateFolder,
  isDefaultFolder,
  isTrusted,
} from './socket-folder.ts'
import { listen, type Endpoints, type Listening } from './socket-server.ts'

/** The shortest limit of all systems for the path of a socket: 104 bytes on macOS, including the final zero. */
const MAX_PATH_BYTES = 103

/** A socket, or the place for one. */
interface Place {
  /** For messages. */
  readonly path: string
  /** For the calls of the system. See `inPrivateFolder`. */
  readonly safePath: string
}

const atPrivatePlace = <T>(path: string, use: (place: Place) => Promise<T>): Promise<T> =>
  inPrivateFolder(dirname(path), (folder) => use({ path, safePath: join(folder, basename(path)) }))

/** Of all folders with a console, only the default one may be where another user can replace it. */
const atExistingPlace = <T>(path: string, use: (place: Place) => Promise<T>): Promise<T> =>
  isDefaultFolder(dirname(path)) ? atPrivatePlace(path, use) : use({ path, safePath: path })

/**
 * Listens at `path`. Replaces a socket without a listener.
 *
 * Other users can never connect, not even for a moment: the socket is created in a private folder and linked to `path`
 * only after its mode is 0600.
 *
 * Rejects with `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_UNTRUSTED` or `ROLLCALL_CONSOLE_IN_USE`.
 */
async function open(path: string, accept: (socket: Socket) => void): Promise<Listening> {
  const server = createServer(accept)
  const ino = await atPrivatePlace(path, (place) => createSocket(server, place))
  const removeOwn = async ({ safePath }: Place): Promise<void> => {
    if ((await lstat(safePath)).ino === ino) await unlink(safePath)
  }
  return { server, remove: () => atExistingPlace(path, removeOwn).catch(() => undefined) }
}

/** Resolves with the inode of the socket. */
async function createSocket(server: Server, { path, safePath }: Place): Promise<number> {
  await removeUnusedSocket({ path, safePath })
  const privateFolder = await mkdtemp(join(dirname(safePath), '.c')).catch((error: unknown) => {
    throw pathError(path, `cannot write to its folder (${codeOf(error)})`, error)
  })
  const privatePath = join(privateFolder, 's')
  try {
    checkLength(path)
    checkLength(privatePath)
    await listen(server, privatePath)
    await chmod(privatePath, 0o600)
    // Unlike a rename, a link fails if another process has created a socket at `path` in the meantime.
    await link(privatePath, safePath)
    return (await lstat(safePath)).ino
  } catch (error) {
    server.close()
    if (error instanceof RollcallError) throw error
    if (codeOf(error) === 'EEXIST') throw inUse(path, error)
    throw pathError(path, `cannot listen there (${codeOf(error)})`, error)
  } finally {
    await unlink(privatePath).catch(() => undefined)
    await rmdir(privateFolder).catch(() => undefined)
  }
}

/**
 * Connects to the console at `path`. Refuses a socket of another user: its owner could read everything that is typed.
 *
 * Rejects with `ROLLCALL_CONSOLE_PATH`, `ROLLCALL_CONSOLE_ABSENT` or `ROLLCALL_CONSOLE_UNTRUSTED`.
 */
export async function connectTo(path: string): Promise<Socket> {
  checkLength(path)
  if ((await statOf(path)) === undefined) throw absent(path, 'must be an existing socket')
  // The caller gets the socket at once, while the descriptor of its folder is still closing. If we waited for that, the socket
  // could fail or close before the caller has added its listeners.
  return await new Promise((resolve, reject) => {
    atExistingPlace(path, (place) => connectAt(place).then(resolve)).catch(reject)
  })
}

async function connectAt({ path, safePath }: Place): Promise<Socket> {
  const stats = await statOf(safePath, path)
  if (stats?.isSocket() !== true) throw pathError(path, 'must be a socket')
  if (!isTrusted(stats)) throw untrusted(path, 'must belong to this user or root')
  return await new Promise((resolve, reject) => {
    const socket = connect(safePath)
    const onError = (error: Error): void => reject(connectError(path, error))
    socket.once('error', onError)
    socket.once('connect', () => {
      socket.off('error', onError)
      resolve(socket)
    })
  })
}

function connectError(path: string, error: Error): RollcallError {
  return codeOf(error) === 'EACCES'
    ? untrusted(path, 'must be accessible to this user')
    : absent(path, 'must have a process that listens there')
}

/** Deletes a socket without a listener. Rejects if there is anything else at the path. */
async function removeUnusedSocket({ path, safePath }: Place): Promise<void> {
  const stats = await statOf(safePath, path)
  if (stats === undefined) return
  if (!stats.isSocket()) throw pathError(path, 'must be a socket or not exist')
  if (await hasListener(safePath)) throw inUse(path)
  // Another process may have replaced or deleted it since.
  const now = await statOf(safePath, path)
  if (now === undefined) return
  if (now.ino !== stats.ino || now.ctimeMs !== stats.ctimeMs) throw inUse(path)
  await unlink(safePath).catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw pathError(path, `must be deletable (${codeOf(error)})`)
  })
}

const hasListener = (path: string): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error) => resolve(codeOf(error) !== 'ECONNREFUSED'))
  })

function checkLength(path: string): void {
  if (Buffer.byteLength(path) > MAX_PATH_BYTES) {
    const cure = isDefaultFolder(dirname(path))
      ? 'set XDG_RUNTIME_DIR to a folder with a shorter path, or give openConsole a path'
      : 'use a folder with a shorter path'
    throw pathError(path, `must have at most ${MAX_PATH_BYTES} bytes; ${cure}`)
  }
}

export const SOCKETS: Endpoints = {
  defaultFolder,
  createDefaultFolder,
  inPrivateFolder,
  open,
  connectTo,
  hasListener,
  isConsole: async (path) => (await stat(path).catch(() => undefined))?.isSocket() === true,
}
