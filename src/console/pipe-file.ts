import { randomUUID } from 'node:crypto'
import { link, mkdir, readFile, realpath, rm, writeFile } from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { userInfo } from 'node:os'
import { dirname, join, relative, sep } from 'node:path'
import { RollcallError } from '../base/errors.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { checkServer, guardConnections, newSecret } from './handshake.ts'
import { absent, codeOf, hangs, inUse, pathError, untrusted } from './path-errors.ts'
import { listen, type Endpoints } from './socket-server.ts'

// The console on Windows. Node has only named pipes there, and cannot say who may open one. So the path of a console is a file
// in the user's profile, which has the random name of a pipe and a secret. SECURITY.md has the design.

/** As long as a client on Unix waits for the first sign of life, s. */
const ANSWER_SECONDS = 10

const CONTENT = /^rollcall console 1\n([\da-f-]{36})\n([\da-f]{64})\n$/
const pipeOf = (id: string): string => `\\\\.\\pipe\\rollcall-${id}`

function profileFolder(): string {
  try {
    // Unlike `homedir`, no variable changes it.
    return userInfo().homedir
  } catch (cause) {
    const message =
      'On Windows, a console needs a user with a profile. Serve the HTTP API, and use rollcall --url'
    throw new RollcallError('ROLLCALL_CONSOLE_UNSUPPORTED', message, { cause })
  }
}

function defaultFolder(): string {
  const runtime = process.env['XDG_RUNTIME_DIR'] ?? ''
  return join(runtime === '' ? join(profileFolder(), 'AppData', 'Local') : runtime, 'rollcall')
}

/** Node cannot read access rights. Windows keeps other users out of a profile, so only a folder in there counts as private. */
async function inPrivateFolder<T>(folder: string, use: (safePath: string) => Promise<T>): Promise<T> {
  const real = await realpath(folder).catch((error: unknown) => {
    throw pathError(folder, 'must be an existing folder', error)
  })
  const profile = await realpath(profileFolder())
  const [first = ''] = relative(profile, real).split(sep)
  if (first === '..' || first.includes(':') || real.startsWith('\\\\') !== profile.startsWith('\\\\'))
    throw untrusted(folder, `must be inside ${profile}, because it holds the secret of the console`)
  return await use(real)
}

/** Undefined if there is no such file. */
async function readContent(path: string): Promise<string | undefined> {
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') return undefined
    if (codeOf(error) === 'EPERM') throw untrusted(path, 'must be accessible to this user')
    return ''
  })
  if (text !== undefined && !CONTENT.test(text)) throw pathError(path, 'must be the file of a console')
  return text
}

async function connectTo(path: string, signal?: AbortSignal): Promise<Socket> {
  const [, id, secret = ''] = CONTENT.exec((await readContent(path)) ?? '') ?? []
  if (id === undefined) throw absent(path, 'must be the file of an open console')
  // Elsewhere, another user may have written the file, and could then read all that is typed.
  await inPrivateFolder(dirname(path), () => Promise.resolve())
  const socket = connect(pipeOf(id)).on('error', () => undefined)
  const giveUp = (): void => void socket.destroy(hangs(path, ANSWER_SECONDS))
  const timer = setDeadline(systemClock, giveUp, signal?.aborted === true ? 0 : ANSWER_SECONDS * 1_000)
  signal?.addEventListener('abort', giveUp)
  const result = await checkServer(socket, Buffer.from(secret, 'hex'))
  timer.cancel()
  signal?.removeEventListener('abort', giveUp)
  if (result === 'proven') return socket
  const { errored } = socket.destroy()
  if (errored instanceof RollcallError) throw errored
  throw result === 'wrong'
    ? untrusted(path, 'its pipe belongs to a program that does not know its secret')
    : absent(path, 'must have a process that listens there')
}

/** A process that hangs counts too. */
async function hasListener(path: string): Promise<boolean> {
  const [, id] = CONTENT.exec((await readContent(path).catch(() => undefined)) ?? '') ?? []
  if (id === undefined) return false
  return await new Promise((resolve) => {
    const end = (isOpen: boolean): void => {
      timer.cancel()
      socket.destroy()
      resolve(isOpen)
    }
    // A pipe that does not exist fails at once. One whose process accepts nothing more lets a client wait.
    const timer = setDeadline(systemClock, () => end(true), 500)
    const socket = connect(pipeOf(id), () => end(true)).on('error', (error) =>
      end(codeOf(error) !== 'ENOENT'),
    )
  })
}

async function publish(path: string, content: string): Promise<void> {
  const temporary = join(dirname(path), `.${randomUUID()}.tmp`)
  try {
    await writeFile(temporary, content, { flag: 'wx' })
    if (await takeName(path, temporary)) return
  } catch (error) {
    if (error instanceof RollcallError) throw error
    if (codeOf(error) === 'EEXIST') throw inUse(path, error)
    throw pathError(path, `cannot write to its folder (${codeOf(error)})`, error)
  } finally {
    await rm(temporary, { force: true }).catch(() => undefined)
  }
  throw inUse(path)
}

/** Links a file to the path, unless a running process has that. Unlike a rename, a link fails if another process was faster. */
async function takeName(path: string, file: string): Promise<boolean> {
  const before = await readContent(path)
  if (await hasListener(path)) return false
  if (before !== undefined) {
    // Without a lock, a second process could delete the new file in place of the old one. The lock of a killed process is taken over too.
    const lock = join(dirname(path), `.${CONTENT.exec(before)?.[1]}.lock`)
    if (!(await takeName(lock, file))) return false
    await removeIfSame(path, before).finally(() => rm(lock, { force: true }))
  }
  await link(file, path)
  return true
}

async function removeIfSame(path: string, content: string): Promise<void> {
  if ((await readContent(path)) === content) await rm(path, { force: true })
}

export const PIPES: Endpoints = {
  defaultFolder,
  inPrivateFolder,
  connectTo,
  hasListener,
  isConsole: async (path) => (await readContent(path).catch(() => undefined)) !== undefined,
  async createDefaultFolder() {
    const folder = defaultFolder()
    await mkdir(folder).catch((error: unknown) => {
      if (codeOf(error) !== 'EEXIST')
        throw pathError(folder, `cannot create this folder (${codeOf(error)})`, error)
    })
    return folder
  },
  async open(path, accept) {
    const [id, secret] = [randomUUID(), newSecret()]
    const content = `rollcall console 1\n${id}\n${secret.toString('hex')}\n`
    const server = createServer(guardConnections(secret, accept))
    try {
      await inPrivateFolder(dirname(path), async () => {
        // First, so that nobody can read the name and take it.
        await listen(server, pipeOf(id)).catch((error: unknown) => {
          throw pathError(path, `cannot open a pipe (${codeOf(error)})`, error)
        })
        await publish(path, content)
      })
    } catch (error) {
      server.close()
      throw error
    }
    return { server, remove: () => removeIfSame(path, content).catch(() => undefined) }
  },
}
