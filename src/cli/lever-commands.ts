import { InvalidArgumentError, type Command } from 'commander'
import type { LeverKind } from '../registry/api/levers.ts'
import { withConsoleFlags, type DefineCommand, type SendQuery } from './commands.ts'
import { UsageError } from './exit.ts'
import { eachValue } from './flags.ts'

type Flags = Readonly<Record<string, unknown>> & { readonly socket?: string }

const SERVICE = ['--service <name>', 'name of the service', eachValue] as const

/** The summary and the flags of each kind. A flag has the name of its field in the spec. Each value of `eachValue` gets a lever. */
const KINDS: Readonly<
  Record<LeverKind, readonly [summary: string, addFlags: (command: Command) => Command]>
> = {
  freeze: ['make lookups keep their present state', (command) => command],
  'ignore-probe': [
    'count a failing probe as passing',
    (command) =>
      command
        .requiredOption(...SERVICE)
        .option('--probe <probe>', 'such as readiness or liveness. Default: all', eachValue),
  ],
  'out-of-service': [
    'make the instances unready that match all flags',
    (command) =>
      command
        .option(...SERVICE)
        .option('--version <version>', 'one exact version of the service', eachValue)
        .option('--node <node>', 'id or name of a node', eachValue)
        .option('--instance <id>', 'id of an instance', eachValue),
  ],
  'add-instance': [
    'add an instance by hand',
    (command) =>
      command
        .requiredOption(...SERVICE)
        .requiredOption('--version <version>', 'its version')
        .requiredOption('--address <address>', 'a URL, or host:port', eachValue)
        .option('--zone <zone>', 'its zone'),
  ],
  shift: [
    'give a version or a zone a share of the lookups',
    (command) =>
      command
        .option('--service <name>', 'name of the service. Default: all', eachValue)
        .option('--version <version>', 'one exact version of the service', eachValue)
        .option('--zone <zone>', 'a zone, in place of a version', eachValue)
        .requiredOption('--percent <n>', 'its share, from 0 to 100', readNumber),
  ],
  'limit-removal': [
    'limit how fast instances become unready',
    (command) =>
      command
        .requiredOption(...SERVICE)
        .requiredOption('--max-share <share>', 'share that may leave in a window, from 0 to 1', readNumber)
        .requiredOption('--window <duration>', 'length of the window, such as 5m', readDuration),
  ],
}

/** Adds `lever`, with one command for each kind. */
export function addLeverCommands(define: DefineCommand, sendQuery: SendQuery): void {
  const lever = define(
    'lever',
    'pull or release a lever in an incident',
    'Each lever ends by itself. --node a,b pulls one for each. See docs/levers.md.',
  )
  const defineKind = (usage: string, summary: string): Command =>
    lever
      .command(usage)
      .summary(summary)
      .description(`${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`)

  for (const [kind, [summary, addFlags]] of Object.entries(KINDS)) {
    const command = addFlags(defineKind(kind, summary))
      .requiredOption('--reason <text>', 'why, for the audit log')
      .requiredOption('--for <duration>', 'how long, such as 90s, 15m or 2h. At most 24h', readDuration)
      .option('--scope <scope>', 'cluster, or node for this node only. Default cluster')
    withConsoleFlags(command).action((flags: Flags) =>
      sendQuery({ command: 'pull', args: { spec: specOf(kind, flags) } }, flags.socket),
    )
  }
  withConsoleFlags(defineKind('release <id...>', 'end levers before their time')).action(
    (ids: readonly string[], { socket }: Flags) => sendQuery({ command: 'release', args: { ids } }, socket),
  )
  lever
    .allowExcessArguments()
    .allowUnknownOption()
    .action(() => {
      throw new UsageError(
        `lever needs one of ${Object.keys(KINDS).join(', ')}, release; see rollcall --help`,
      )
    })
}

function specOf(kind: string, flags: Flags): Readonly<Record<string, unknown>> {
  const { service, probe, instance, node, version, address, zone, percent, maxShare, reason, scope } = flags
  const target = { service, probe, instance, node, version, address, zone }
  return { kind, ...target, percent, maxShare, windowMs: flags['window'], reason, forMs: flags['for'], scope }
}

function readNumber(text: string): number {
  if (/^\d*\.?\d+$/.test(text)) return Number(text)
  throw new InvalidArgumentError('It must be a number, at least 0.')
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 }

/** A number without a unit is refused: seconds and ms are too easy to confuse. */
function readDuration(text: string): number {
  const [, count, unit = ''] = /^(\d*\.?\d+)(ms|s|m|h)$/.exec(text) ?? []
  const unitMs = UNITS_MS[unit]
  if (unitMs !== undefined) return Math.round(Number(count) * unitMs)
  throw new InvalidArgumentError('It must be a number with the unit ms, s, m or h, such as 15m.')
}
