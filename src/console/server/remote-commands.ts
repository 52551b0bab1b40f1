import { RollcallError } from '../../base/errors.ts'
import { mainScript } from '../../base/main-script.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { LeverSpec } from '../../registry/api/levers.ts'
import type { LookupOptions } from '../../registry/api/lookups.ts'
import type { Snapshot, WatchOptions } from '../../registry/api/watches.ts'
import { argumentError, checkKeys } from '../../base/validation.ts'
import { liveEvents } from './live-events.ts'
import { SCRIPT_COMMAND, type ConsoleMessage } from '../message.ts'
import { entriesIn, registryOf, topicsOf, trackerOf, type Subject } from '../subject.ts'
import { printMetrics } from './metrics-text.ts'

/** Arguments as the client sent them. Only the field names are checked here: the registry checks the values. */
interface Args {
  readonly name?: string
  readonly topic?: string
  readonly node?: string
  readonly requirement?: string
  readonly options?: LookupOptions
  readonly since?: number
  readonly limit?: number
  readonly graceMs?: number
  readonly settleMs?: number
  readonly spec?: unknown
  readonly id?: string
  readonly timeoutMs?: number
}

type Result = Iterable<unknown> | AsyncIterable<unknown>

interface Command<Of> {
  readonly fields: readonly (keyof Args)[]
  readonly run: (subject: Of, args: Args, signal: AbortSignal) => Result | Promise<Result>
}

const LOOKUP_FIELDS = ['name', 'requirement', 'options'] as const

/** A command that a tracker lacks. */
const ofRegistry = ({ fields, run }: Command<Registry>): Command<Subject> => ({
  fields,
  run: (subject, args, signal) => run(registryOf(subject), args, signal),
})

const COMMANDS = {
  services: ofRegistry({
    fields: ['name', 'node'],
    run: (registry, { name, node }) => registry.services(name, { node }),
  }),
  nodes: { fields: [], run: (subject) => subject.nodes() },
  topics: { fields: [], run: (subject) => topicsOf(trackerOf(subject)) },
  list: { fields: ['topic'], run: (subject, { topic = '' }) => entriesIn(trackerOf(subject), topic) },
  lookup: ofRegistry({
    fields: LOOKUP_FIELDS,
    run: (registry, { name = '', requirement, options }) => [registry.lookup(name, requirement, options)],
  }),
  explain: ofRegistry({
    fields: LOOKUP_FIELDS,
    run: (registry, { name = '', requirement, options }) => registry.explain(name, requirement, options),
  }),
  why: ofRegistry({
    fields: LOOKUP_FIELDS,
    run: (registry, { name = '', requirement, options }) => [registry.why(name, requirement, options)],
  }),
  history: ofRegistry({
    fields: ['name', 'since', 'limit'],
    run: (registry, { name, since, limit }) => registry.history(name, { since, limit }),
  }),
  watch: ofRegistry({ fields: LOOKUP_FIELDS, run: watch }),
  events: { fields: [], run: (subject, _args, signal) => liveEvents(subject, signal) },
  drain: ofRegistry({ fields: ['name', 'graceMs', 'settleMs'], run: drain }),
  levers: ofRegistry({ fields: [], run: ({ levers }) => levers.list() }),
  pull: ofRegistry({ fields: ['spec'], run: ({ levers }, { spec }) => [levers.pull(spec as LeverSpec)] }),
  release: ofRegistry({ fields: ['id'], run: ({ levers }, { id = '' }) => [levers.release(id)] }),
  doctor: ofRegistry({
    fields: ['timeoutMs'],
    run: async (registry, { timeoutMs }, signal) => [await registry.examine({ timeoutMs, signal })],
  }),
  pubsubs: ofRegistry({
    fields: ['name', 'timeoutMs'],
    run: (registry, { name, timeoutMs }, signal) => registry.pubsubs(name, { timeoutMs, signal }),
  }),
  metrics: { fields: [], run: async (subject) => [await printMetrics(subject)] },
} as const satisfies Readonly<Record<string, Command<Subject>>>

export type CommandName = keyof typeof COMMANDS

/**
 * Runs a command of a client and returns the values of its result.
 *
 * Rejects with `ROLLCALL_INVALID_ARGUMENT` for an unknown command or field, for a command that a tracker lacks, and
 * with every error of the registry. `watch` and `events` throw `ROLLCALL_CLOSED` when the node closes.
 */
export async function runCommand(
  subject: Subject,
  command: string,
  args: Readonly<Record<string, unknown>>,
  signal: AbortSignal,
): Promise<Result> {
  if (command === SCRIPT_COMMAND) return [mainScript()]
  if (!isCommand(command)) {
    throw argumentError('The command', command, `must be one of ${Object.keys(COMMANDS).join(', ')}`)
  }
  const { fields, run }: Command<Subject> = COMMANDS[command]
  checkKeys(`The command ${command}`, args, fields)
  return await run(subject, args, signal)
}

const isCommand = (command: string): command is CommandName => Object.hasOwn(COMMANDS, command)

/** Returns the message that reports this error to the client. */
export const failureOf = (error: unknown): ConsoleMessage & { readonly kind: 'failure' } =>
  error instanceof RollcallError
    ? { kind: 'failure', code: error.code, message: error.message }
    : { kind: 'failure', code: 'ROLLCALL_CONSOLE_FAILED', message: String(error) }

async function* watch(
  registry: Registry,
  { name = '', requirement, options }: Args,
  signal: AbortSignal,
): AsyncGenerator<Snapshot, undefined> {
  yield* registry.watch(name, requirement, { ...(options as WatchOptions), signal })
  throw new RollcallError('ROLLCALL_CLOSED', 'The registry has closed')
}

/**
 * Drains the registrations of this process, or only those with this name. Returns their last instances. The drain
 * continues if the client disconnects.
 */
export async function drain(
  registry: Registry,
  { name, graceMs, settleMs }: Args,
): Promise<readonly Instance[]> {
  const registrations = registry
    .registrations()
    .filter(({ instance }) => name === undefined || instance.name === name)
  await Promise.all(registrations.map((registration) => registration.drain({ graceMs, settleMs })))
  return registrations.map(({ instance }) => instance)
}
