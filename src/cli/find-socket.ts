import { basename, parse, sep } from 'node:path'
import { RollcallError } from '../base/errors.ts'
import { clearTimeout, setTimeout } from '../base/timers.ts'
import { printValue } from '../base/validation.ts'
import { call } from '../console/client/call.ts'
import { readName } from '../console/name-file.ts'
import { endpoints, listSockets } from '../console/endpoints.ts'
import { codeOf } from '../console/path-errors.ts'
import { SCRIPT_COMMAND } from '../console/message.ts'
import type { Instance } from '../registry/api/types.ts'
import type { Registry } from '../registry/registry.ts'
import { UsageError } from './exit.ts'
import type { Printer } from './printer.ts'
import { allOf } from './targets.ts'

type Node = ReturnType<Registry['nodes']>[number]

/** How long the other consoles may take once one has the wanted name. Any of them could have that name too. */
const OTHERS_MS = 500

interface Named {
  readonly socket: string
  readonly name: string | undefined
  /** The file of its main script, with and without the extension. */
  readonly scripts?: readonly string[]
  /** The names of the services that it offers. */
  readonly services?: readonly string[]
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
  const sockets = await listSockets()
  const isOpen = await Promise.all(sockets.map((socket) => endpoints.hasListener(socket)))
  const open = sockets.filter((_, at) => isOpen[at])
  const [only] = open.length > 0 ? open : sockets
  if (only === undefined) {
    throw new RollcallError(
      'ROLLCALL_CONSOLE_ABSENT',
      'No open console found. Call openConsole in the process, or give the path of its socket',
    )
  }
  if (open.length > 1) {
    const lines = (await askNames(open, () => true)).map(lineOf)
    throw new UsageError(`several consoles are open; give the name or the path of one:\n${lines.join('\n')}`)
  }
  return only
}

interface Way {
  readonly phrase: string
  readonly fits: (text: string, named: Named) => boolean
  /** Whether only an answer would tell if a silent process fits. */
  readonly mayFit?: (named: Named) => boolean
}

/** A process that hangs shows its script only in a name that `startRegistry` has made. */
const scriptIn = ({ name = '' }: Named): string | undefined => /^(.+)-[a-z\d]{5}@/.exec(name)?.[1]

/** The ways in which a text can mean a process, in the order in which they are tried. */
const WAYS: readonly Way[] = [
  { phrase: 'are named', fits: (text, { name }) => name === text },
  {
    phrase: 'are in the process',
    fits: (text, { socket, name }) =>
      name !== undefined && /^(\d+)(?:-\d+)?\.sock$/.exec(basename(socket))?.[1] === text,
  },
  {
    phrase: 'run the script',
    fits: (text, named) => named.scripts?.includes(text) === true || scriptIn(named) === text,
    mayFit: (named) => scriptIn(named) === undefined,
  },
  { phrase: 'offer', fits: (text, { services }) => services?.includes(text) === true, mayFit: () => true },
]

/**
 * Returns the socket for a path, or for a process whose console is in the default folder: see `WAYS`. A text is a path if it
 * has a slash, names a socket, or ends in `.sock` and names no process. Rejects as `findSocket`.
 *
 * A process that hangs is found by the name file beside its socket. If another node has the same name, this waits 10 s for
 * the hung one, and then takes the other. A hung process without that file is skipped with a warning after `OTHERS_MS`.
 */
export async function socketOf(target: string, printer: Printer): Promise<string> {
  if (target.includes('/') || target.includes(sep) || (await endpoints.isConsole(target))) return target
  const text = target.normalize('NFC')
  const all = await askNames(await listSockets(), (named) => WAYS.some(({ fits }) => fits(text, named)), text)
  const way = WAYS.find(({ fits }) => all.some((named) => fits(text, named)))
  const matches = all.filter(
    (named) => way?.fits(text, named) === true || (named.isSilent && way?.mayFit?.(named)),
  )
  const found = way === WAYS[0] ? await dropHungTwins(matches) : matches
  if (found.length === 0 && target.endsWith('.sock')) return target
  if (found.length > 1) {
    const lines = found.map(way === WAYS[0] ? ({ socket }) => socket : lineOf).join('\n')
    const phrase = found.every((named) => way?.fits(text, named)) ? way?.phrase : 'may be meant by'
    const what = way === WAYS[0] ? 'the path' : 'the name or the path'
    throw new UsageError(`several nodes ${phrase} ${printValue(target)}; give ${what} of one:\n${lines}`)
  }
  // Of a process that hangs, only the name is known, if that.
  const mayFit = ({ name }: Named): boolean => name === undefined || name === text || way === undefined
  const silent = all
    .filter((named) => named.isSilent && mayFit(named) && named.socket !== found[0]?.socket)
    .map(({ socket }) => socket)
    .join(', ')
  if (silent !== '') {
    const message = `these consoles did not answer, and may have the name${way === undefined ? ', script or service' : ''} ${printValue(target)}: ${silent}`
    if (found.length === 0) throw new RollcallError('ROLLCALL_CONSOLE_TIMEOUT', message)
    printer.printWarning(message)
  }
  if (found[0] !== undefined) return found[0].socket
  const others = all.flatMap(({ name }) => (name === undefined ? [] : printValue(name))).join(', ') || 'none'
  throw new RollcallError(
    'ROLLCALL_CONSOLE_ABSENT',
    `${printValue(target)} must be a socket, or the name, pid, script or service of a node with a console in the default folder. Nodes that answered there: ${others}`,
  )
}

const lineOf = ({ socket, name }: Named): string => `${socket}  ${name ?? '(no answer)'}`.trimEnd()

const hasAnswered = ({ name, isSilent }: Named): boolean => name !== undefined && !isSilent

/** Of nodes with one name, those that answer count. They get the whole time-out, because a busy one may be the wanted one. */
async function dropHungTwins(twins: readonly Named[]): Promise<readonly Named[]> {
  if (twins.length < 2 || !twins.some(hasAnswered)) return twins
  const answering = (
    await askNames(
      twins.map(({ socket }) => socket),
      () => false,
    )
  ).filter(hasAnswered)
  return answering.length > 0 ? answering : twins
}

/**
 * Asks each console for the name of its node. A process that hangs must not keep the user out of the others.
 *
 * @param wanted - a node with another name is also asked for its script and its services
 */
async function askNames(
  sockets: readonly string[],
  isEnough: (named: Named) => boolean,
  wanted?: string,
): Promise<Named[]> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const asked = sockets.map((socket) => ({ socket, abort: new AbortController() }))
  const giveUp = (): void => {
    for (const { abort } of asked) abort.abort()
  }
  const answers = asked.map(async ({ socket, abort: { signal } }): Promise<Named> => {
    try {
      const nodes = await allOf<Node>(call(socket, 'nodes', {}, signal))
      const node = nodes.find(({ self }) => self)
      if (node !== undefined) {
        const details = (wanted ?? node.name) === node.name ? {} : await askDetails(socket, node, signal)
        const named = { socket, name: node.name, isSilent: false, ...details }
        if (isEnough(named)) timer ??= setTimeout(giveUp, OTHERS_MS)
        return named
      }
    } catch (error) {
      if (codeOf(error) !== 'ROLLCALL_CONSOLE_TIMEOUT') return { socket, name: undefined, isSilent: false }
    }
    return { socket, name: await readName(socket), isSilent: true }
  })
  return await Promise.all(answers).finally(() => clearTimeout(timer))
}

/** The console of a tracker tells no services. A process that hangs or ends meanwhile tells neither. */
async function askDetails(
  socket: string,
  { id }: Node,
  signal: AbortSignal,
): Promise<Pick<Named, 'scripts' | 'services'>> {
  const [[script], instances] = await Promise.all([
    allOf<string>(call(socket, SCRIPT_COMMAND, {}, signal)).catch(() => []),
    allOf<Instance>(call(socket, 'services', { node: id }, signal)).catch(() => []),
  ])
  const { base, name } = parse(script ?? '')
  return {
    scripts: base === '' ? [] : [base, name].map((text) => text.normalize('NFC')),
    services: instances.map((instance) => instance.name),
  }
}
