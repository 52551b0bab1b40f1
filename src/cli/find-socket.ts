import { stat } from 'node:fs/promises'
import { RollcallError } from '../base/errors.ts'
import { clearTimeout, setTimeout } from '../base/timers.ts'
import { printValue } from '../base/validation.ts'
import { call } from '../console/client/call.ts'
import { readName } from '../console/name-file.ts'
import { checkPlatform, codeOf, hasListener, listSockets } from '../console/socket-file.ts'
import type { Registry } from '../registry/registry.ts'
import { UsageError } from './exit.ts'
import type { Printer } from './printer.ts'
import { valuesOf } from './targets.ts'

type Node = ReturnType<Registry['nodes']>[number]

/** How long the other consoles may take once one has the wanted name. Any of them could have that name too. */
const OTHERS_MS = 500

interface Named {
  readonly socket: string
  readonly name: string | undefined
  /** Its process runs, but has not answered. The name then comes from a file. */
  readonly isSilent: boolean
}

/**
 * Returns the socket of the only open console.
 *
 * A killed process leaves its socket behind. If there are only such sockets, one of them is returned, so that the error
 * names its path.
 *
 * Rejects with a `UsageError` if several consoles are open, and with `ROLLCALL_CONSOLE_ABSENT` or
 * `ROLLCALL_CONSOLE_UNTRUSTED`.
 */
export async function findSocket(): Promise<string> {
  checkPlatform()
  const sockets = await listSockets()
  const isOpen = await Promise.all(sockets.map(hasListener))
  const open = sockets.filter((_, at) => isOpen[at])
  const [only] = open.length > 0 ? open : sockets
  if (only === undefined) {
    throw new RollcallError(
      'ROLLCALL_CONSOLE_ABSENT',
      'No open console found. Call openConsole in the process, or give the path of its socket',
    )
  }
  if (open.length > 1) {
    const lines = (await askNames(open, () => true)).map(({ socket, name }) =>
      `${socket}  ${name ?? '(no answer)'}`.trimEnd(),
    )
    throw new UsageError(`several consoles are open; give the name or the path of one:\n${lines.join('\n')}`)
  }
  return only
}

/**
 * Returns the socket for a path, or for the name of a node whose console is in the default folder. A text is a path if it
 * has a slash, names a socket, or ends in `.sock` and names no node. Rejects as `findSocket`.
 *
 * A process that hangs is found by the name file beside its socket. If another node has the same name, this waits 10 s for
 * the hung one, and then takes the other. A hung process before 0.8.0 has no name file, so it is skipped with a warning
 * after `OTHERS_MS`.
 */
export async function socketOf(target: string, printer: Printer): Promise<string> {
  checkPlatform()
  if (target.includes('/') || (await stat(target).catch(() => undefined))?.isSocket() === true) return target
  const isWanted = (name: string | undefined): boolean => name === target.normalize('NFC')
  const all = await askNames(await listSockets(), isWanted)
  const found = await dropHungTwins(all.filter(({ name }) => isWanted(name)))
  if (found.length === 0 && target.endsWith('.sock')) return target
  const silent = all
    .filter(({ name, isSilent }) => isSilent && (name === undefined || isWanted(name)))
    .flatMap(({ socket }) => (found.includes(socket) ? [] : socket))
    .join(', ')
  if (found.length > 1)
    throw new UsageError(
      `several nodes are named ${printValue(target)}; give the path of one:\n${found.join('\n')}`,
    )
  if (silent !== '') {
    const message = `these consoles did not answer, and may have the name ${printValue(target)}: ${silent}`
    if (found.length === 0) throw new RollcallError('ROLLCALL_CONSOLE_TIMEOUT', message)
    printer.printWarning(message)
  }
  if (found[0] !== undefined) return found[0]
  const others = all.flatMap(({ name }) => (name === undefined ? [] : printValue(name))).join(', ') || 'none'
  throw new RollcallError(
    'ROLLCALL_CONSOLE_ABSENT',
    `${printValue(target)} must be a socket, or the name of a node with a console in the default folder. Nodes that answered there: ${others}`,
  )
}

const hasAnswered = ({ name, isSilent }: Named): boolean => name !== undefined && !isSilent

/** Of nodes with one name, those that answer count. They get the whole time-out, because a busy one may be the wanted one. */
async function dropHungTwins(twins: readonly Named[]): Promise<string[]> {
  const sockets = twins.map(({ socket }) => socket)
  if (twins.length < 2 || !twins.some(hasAnswered)) return sockets
  const answering = (await askNames(sockets, () => false)).filter(hasAnswered)
  return answering.length > 0 ? answering.map(({ socket }) => socket) : sockets
}

/** Asks each console for the name of its node. A process that hangs must not keep the user out of the others. */
async function askNames(sockets: readonly string[], isEnough: (name: string) => boolean): Promise<Named[]> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const asked = sockets.map((socket) => ({ socket, abort: new AbortController() }))
  const giveUp = (): void => {
    for (const { abort } of asked) abort.abort()
  }
  const answers = asked.map(async ({ socket, abort: { signal } }): Promise<Named> => {
    try {
      const nodes = await valuesOf<Node>((...query) => call(socket, ...query), 'nodes', {}, signal)
      const name = nodes.find(({ self }) => self)?.name
      if (name !== undefined && isEnough(name)) timer ??= setTimeout(giveUp, OTHERS_MS)
      if (name !== undefined) return { socket, name, isSilent: false }
    } catch (error) {
      if (codeOf(error) !== 'ROLLCALL_CONSOLE_TIMEOUT') return { socket, name: undefined, isSilent: false }
    }
    return { socket, name: await readName(socket), isSilent: true }
  })
  return await Promise.all(answers).finally(() => clearTimeout(timer))
}
