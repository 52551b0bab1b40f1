import { printHolders, printLookup, printServices, printSnapshot } from '../console/output/views.ts'
import { printLeverRows, toLeverRow } from '../console/output/lever-views.ts'
import { PRINTERS } from '../console/output/printers.ts'
import { printable } from '../console/output/table.ts'
import { QUESTIONS, type QuestionName } from '../questions/questions.ts'
import type { Examination } from '../registry/operations/doctor/types.ts'
import type { Lever } from '../registry/api/levers.ts'
import type { PastLookup } from '../registry/operations/journal/types.ts'
import type { Registry } from '../registry/registry.ts'
import type { Instance } from '../registry/api/types.ts'
import type { Explanation, LookupOptions, LookupResult } from '../registry/api/lookups.ts'
import type { Snapshot } from '../registry/api/watches.ts'
import { runDoctor, watchDoctor } from './doctor.ts'
import { printEvent, type LiveEvent } from '../console/output/event-line.ts'
import { EXIT } from './exit.ts'
import type { Exit } from './exit.ts'
import type { Printer } from './printer.ts'
import { reportOtherLevers } from './lever-report.ts'
import { pullLevers, releaseLevers } from './pull-levers.ts'
import { splitTargets, valuesOf, type CallNode } from './targets.ts'
import { firstSignal } from '../base/stop/signals.ts'

/** A command for a console. */
export interface ConsoleQuery {
  readonly command: QuestionName
  readonly args: Readonly<Record<string, unknown>>
  /** `doctor` repeats its examination. */
  readonly watch?: boolean | undefined
  /** `levers` asks all nodes. */
  readonly all?: boolean | undefined
  /** `watch`, `events` and `doctor --watch` end after this many values. Default: no limit. */
  readonly count?: number | undefined
}

type Node = ReturnType<Registry['nodes']>[number]

/**
 * Runs a command in a node, and prints the result. Resolves with the exit code.
 * Rejects with the errors of `call`.
 */
export async function queryConsole(call: CallNode, query: ConsoleQuery, printer: Printer): Promise<Exit> {
  const { command, args } = query
  if (command === 'watch' || command === 'events') return await printUpdates(call, query, printer)
  if (command === 'doctor') {
    const examine = (signal?: AbortSignal) => call(command, args, signal)
    const { watch = query.count !== undefined, count = Infinity } = query
    return await (watch ? watchDoctor(examine, count, printer) : runDoctor(examine, printer))
  }
  if (command === 'pull') return await pullLevers(call, args['spec'] as ConsoleQuery['args'], printer)
  if (command === 'release') return await releaseLevers(call, args['ids'] as readonly string[], printer)
  if (command === 'services') return await printInstances(call, await listServices(call, args), printer)
  const values = await valuesOf(call, command, args)
  if (command === 'lookup') return await printResult(call, args, values[0] as LookupResult, printer)
  if (query.all === true) return await printAllLevers(call, values as Lever[], printer)
  const { route } = QUESTIONS[command]
  const answer = typeof route === 'object' && route.list === undefined ? values[0] : values
  const print = PRINTERS[command]
  if (printer.json) await printer.writeJson(answer)
  else if (print === undefined) await printer.write(answer as string)
  else await printer.writeTable(print(answer as never, printer.width, args))
  if (command === 'levers' && !printer.json) await reportOtherLevers(call, printer)
  return command === 'why' && !(answer as PastLookup).known ? EXIT.failed : EXIT.ok
}

/** Asks once for each value of `--node`. */
async function listServices(call: CallNode, { name, node }: ConsoleQuery['args']): Promise<Instance[]> {
  const nodes = node === undefined ? [undefined] : await splitTargets(call, 'node', node as readonly string[])
  const lists = await Promise.all(
    nodes.map((each) => valuesOf<Instance>(call, 'services', { name, node: each })),
  )
  // The id and the name of one node give the same instances.
  return [...new Map(lists.flat().map((instance) => [instance.id, instance])).values()]
}

async function printInstances(
  call: CallNode,
  instances: readonly Instance[],
  printer: Printer,
): Promise<Exit> {
  const nodes = instances.length === 0 ? [] : await nodesForTable(call, printer)
  return await printList(instances, (list, width) => printServices(list, nodes, width), printer)
}

/** The nodes, whose suspicions a table of instances shows. It can do without them, because a proxy may pass only some routes. */
async function nodesForTable(call: CallNode, printer: Printer): Promise<readonly Node[]> {
  if (printer.json) return []
  try {
    return await valuesOf<Node>(call, 'nodes', {})
  } catch {
    printer.printWarning(
      'the table shows no suspicions, because the nodes could not be read. "rollcall nodes" says why',
    )
    return []
  }
}

/** Prints each value as it arrives, until `count` is reached or the user presses Ctrl-C. */
async function printUpdates(
  call: CallNode,
  { command, args, count = Infinity }: ConsoleQuery,
  printer: Printer,
): Promise<Exit> {
  const abort = new AbortController()
  using interrupt = firstSignal(['SIGINT'])
  void interrupt.received.then(() => abort.abort())
  let left = count
  for await (const value of call(command, args, abort.signal)) {
    if (printer.json) await printer.writeJson(value)
    else if (command === 'watch') await printer.write(`${printSnapshot(value as Snapshot)}\n`)
    else await printer.write(`${printEvent(value as LiveEvent, printer.hasColours)}\n`)
    left -= 1
    if (left <= 0) break
  }
  return EXIT.ok
}

async function printList<T>(
  list: readonly T[],
  print: (list: readonly T[], width: number) => string,
  printer: Printer,
): Promise<Exit> {
  if (printer.json) await printer.writeJson(list)
  else await printer.writeTable(print(list, printer.width))
  return EXIT.ok
}

/** Adds the levers that act only on other nodes. Fails if the list may be incomplete. */
async function printAllLevers(call: CallNode, known: readonly Lever[], printer: Printer): Promise<Exit> {
  const rows = known.map(toLeverRow)
  const unknown: string[] = []
  for await (const value of call('doctor', {})) {
    const {
      views,
      unanswered,
      reportedLevers = [],
    } = value as Pick<Examination, 'views' | 'unanswered'> & Partial<Examination>
    rows.push(...reportedLevers.map(({ lever }) => toLeverRow(lever)))
    for (const { id, name, levers, omitted } of views.slice(1)) {
      rows.push(...levers.map((lever) => ({ ...lever, scope: 'node' as const, by: { id, name } })))
      if (omitted.levers > 0) unknown.push(name || id)
    }
    for (const { id, name, reason } of unanswered) if (reason !== 'dead') unknown.push(name || id)
  }
  await printList(rows, printLeverRows, printer)
  if (unknown.length === 0) return EXIT.ok
  printer.printNote(`these nodes may have further levers: ${printable(unknown.join(', '))}`)
  return EXIT.failed
}

/** The lookup can do without them, because a proxy may pass only some routes. */
async function holdersOf(call: CallNode, args: ConsoleQuery['args'], printer: Printer): Promise<string> {
  if ((args['options'] as LookupOptions | undefined)?.key === undefined) return ''
  try {
    return printHolders(await valuesOf<Explanation>(call, 'explain', args))
  } catch {
    printer.printWarning('the holder of the key could not be read. "rollcall explain" says why')
    return ''
  }
}

async function printResult(
  call: CallNode,
  args: ConsoleQuery['args'],
  result: LookupResult,
  printer: Printer,
): Promise<Exit> {
  const warning = result.degraded ? ' (degraded: the data of this node may be old)' : ''
  const holders = printer.json ? '' : await holdersOf(call, args, printer)
  if (printer.json) await printer.writeJson(result)
  else if (result.ok)
    await printer.writeTable(printLookup(result, await nodesForTable(call, printer), printer.width) + holders)
  else printer.printNote(`no matching instance: ${result.error}${warning}${holders}`)
  return result.ok ? EXIT.ok : EXIT.notFound
}
