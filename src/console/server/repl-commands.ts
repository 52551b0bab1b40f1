import { EventEmitter } from 'node:events'
import { FORWARDED_EVENTS, onForwardedEvents } from '../../registry/forwarded-events.ts'
import { printEvent } from '../output/event-line.ts'
import { helpText } from './help.ts'
import { printMetrics } from './metrics-text.ts'
import { drain } from './remote-commands.ts'
import type { Examination, ExamineOptions } from '../../registry/operations/doctor/types.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { Explanation, LookupResult, LookupOptions } from '../../registry/api/lookups.ts'
import type { WatchOptions } from '../../registry/api/watches.ts'
import { filterOf, isIdle } from '../../registry/api/describe-lever.ts'
import type { Lever, LeverSpec } from '../../registry/api/levers.ts'
import { printIdle, viewLever, viewLevers } from '../output/lever-views.ts'
import { viewExamination } from '../output/examination.ts'
import type {
  HistoryOptions,
  JournalRecord,
  PastLookup,
  WhyOptions,
} from '../../registry/operations/journal/types.ts'
import { argumentError, checkOptions } from '../../base/validation.ts'
import { systemClock } from '../../base/time/system.ts'
import { readMoment } from '../moment.ts'
import { entriesIn, isRegistry, topicsOf, trackerOf, type Subject } from '../subject.ts'
import { viewEntries, viewTopics } from '../output/entries.ts'
import { viewPubSubs } from '../output/pubsubs.ts'
import { viewHistory, viewPastLookup } from '../output/journal.ts'
import {
  printSnapshot,
  viewLookup,
  viewDiagnostics,
  viewExplanations,
  viewNodes,
  viewServices,
} from '../output/views.ts'

/** Where the commands of a session print. */
export interface CommandOutput {
  /** In characters. */
  readonly width: number
  readonly hasColours: boolean
  print(text: string): void
}

/** Options in which people may write a moment as a text, such as `'13:02'`. */
type WithMoment<Options, Field extends string> = Omit<Options, Field> &
  Partial<Record<Field, number | string>>

const msOf = (moment: number | string | undefined): number | undefined =>
  typeof moment === 'string' ? readMoment(moment, systemClock.wallNow()) : moment

/**
 * A name that no service has had is taken as the name or id of a node.
 *
 * A service with that name wins even after it has ended, as long as the registry remembers it (the last 1,024 names).
 * `services(undefined, { node: 'orders-1' })` always means the node.
 */
function servicesOf(
  registry: Registry,
  output: CommandOutput,
  name?: string,
  options?: { readonly node?: string },
): readonly Instance[] {
  const instances = registry.services(name, options)
  if (name === undefined || instances.length > 0 || options?.node !== undefined) return instances
  if (registry.hasLost(name)) return instances
  const ofNode = registry.services(undefined, { node: name })
  // Only a terminal has a width. Programs read the output of a script.
  if (ofNode.length > 0 && output.width < Infinity)
    output.print('No service has this name. These are the services of the node:')
  return ofNode
}

interface DrainTimes {
  readonly graceMs?: number
  readonly settleMs?: number
}

/** A mistake such as `drain({ graceMs })` must not drain anything. */
async function drainOf(
  registry: Registry,
  name: string | undefined,
  times: DrainTimes,
): Promise<readonly Instance[]> {
  if (name !== undefined && typeof name !== 'string')
    throw argumentError('The name', name, 'must be that of a service')
  checkOptions(times, ['graceMs', 'settleMs'])
  return await drain(registry, { ...times, ...(name !== undefined && { name }) })
}

/** A `repl` offers Node's module under the name `events`. So the function also works as that module, which is a class. */
function besideNodeEvents(print: () => void): object {
  function events(this: unknown, ...args: unknown[]): unknown {
    if ((new.target as unknown) !== undefined) return Reflect.construct(EventEmitter, args, new.target)
    if (this instanceof EventEmitter) return Reflect.apply(EventEmitter, this, args)
    print()
    return undefined
  }
  return Object.setPrototypeOf(
    Object.assign(events, { prototype: EventEmitter.prototype }),
    EventEmitter,
  ) as object
}

/** The functions and variables that a session offers in addition to JavaScript. */
export class ReplCommands {
  readonly #subject: Subject
  readonly #output: CommandOutput
  readonly #ofProgram: readonly string[]
  readonly #unsubscribes = new Set<() => void>()
  readonly #awaited = new WeakSet<object>()

  /** @param ofProgram - the names of the option `context`, for `help` */
  constructor(subject: Subject, output: CommandOutput, ofProgram: readonly string[] = []) {
    this.#ofProgram = ofProgram
    this.#subject = subject
    this.#output = output
  }

  /** The global variables of the session, by name. */
  get globals(): Readonly<Record<string, unknown>> {
    const subject = this.#subject
    const tracker = trackerOf(subject)
    const output = this.#output
    const globals: Readonly<Record<string, unknown>> = {
      ...(isRegistry(subject) && this.#globalsOf(subject)),
      tracker,
      nodes: () => viewNodes(subject.nodes(), output.width),
      topics: () => viewTopics(topicsOf(tracker), output.width),
      list: (topic: string) => viewEntries(entriesIn(tracker, topic), output.width),
      diagnostics: () => viewDiagnostics(subject.diagnostics()),
      events: besideNodeEvents(() => this.#printEvents()),
      metrics: () => this.#slow(printMetrics(subject).then((text) => output.print(text.trimEnd()))),
      help: (topic?: unknown): void => output.print(helpText(globals, this.#ofProgram, topic)),
    }
    return globals
  }

  /** Whether a line with this result waits for it without `await`, as the command of the same name does. */
  isAwaited(value: unknown): value is Promise<unknown> {
    return this.#awaited.has(value as object)
  }

  #slow<Result>(result: Promise<Result>): Promise<Result> {
    this.#awaited.add(result)
    return result
  }

  #printEvents(): void {
    const output = this.#output
    this.#unsubscribes.add(
      onForwardedEvents(this.#subject, FORWARDED_EVENTS, (event, data) =>
        output.print(printEvent({ event, at: systemClock.wallNow(), data }, output.hasColours)),
      ),
    )
  }

  #globalsOf(registry: Registry): Readonly<Record<string, unknown>> {
    const output = this.#output
    const examine = async (options?: ExamineOptions): Promise<Examination> =>
      viewExamination(await registry.examine(options))
    return {
      registry,
      services: (name?: string, options?: { readonly node?: string }): readonly Instance[] =>
        viewServices(servicesOf(registry, output, name, options), registry.nodes(), output.width),
      lookup: (name: string, requirement?: string, options?: LookupOptions): LookupResult =>
        viewLookup(
          registry.lookup(name, requirement, options),
          registry.nodes(),
          output.width,
          options?.key === undefined ? [] : registry.explain(name, requirement, options),
        ),
      explain: (name: string, requirement?: string, options?: LookupOptions): readonly Explanation[] =>
        viewExplanations(registry.explain(name, requirement, options), output.width),
      why: (name: string, requirement?: string, options: WithMoment<WhyOptions, 'at'> = {}): PastLookup =>
        viewPastLookup(registry.why(name, requirement, { ...options, at: msOf(options.at) }), output.width),
      history: (name?: string, options: WithMoment<HistoryOptions, 'since'> = {}): readonly JournalRecord[] =>
        viewHistory(registry.history(name, { ...options, since: msOf(options.since) })),
      watch: (name: string, requirement?: string, options?: WatchOptions): void =>
        this.#watch(registry, name, requirement, options),
      levers: () => viewLevers(registry.levers.list(), output.width),
      pull: (spec: LeverSpec) => viewLever(this.#pull(registry, spec), output.width),
      release: (id: string) => viewLever(registry.levers.release(id), output.width),
      examine,
      doctor: (options?: ExamineOptions) => this.#slow(examine(options)),
      pubsubs: (name?: string, options?: ExamineOptions) =>
        this.#slow(
          registry.pubsubs(name, options).then((list) => viewPubSubs(list, output.width, name !== undefined)),
        ),
      drain: (name?: string, times: DrainTimes = {}) =>
        this.#slow(
          drainOf(registry, name, times).then((instances) => viewServices(instances, [], output.width)),
        ),
    }
  }

  /** Ends all watches. Returns false if there was none. */
  stopWatches(): boolean {
    const hadWatches = this.#unsubscribes.size > 0
    for (const unsubscribe of this.#unsubscribes) unsubscribe()
    this.#unsubscribes.clear()
    return hadWatches
  }

  #pull(registry: Registry, spec: LeverSpec): Lever {
    const lever = registry.levers.pull(spec)
    const filter = filterOf(lever)
    if (filter !== undefined && isIdle(lever, registry.services(filter.name, { node: filter.node })))
      this.#output.print(printIdle(lever))
    return lever
  }

  #watch(registry: Registry, name: string, requirement?: string, options?: WatchOptions): void {
    const watch = registry.watch(name, requirement, options)
    this.#unsubscribes.add(watch.subscribe((snapshot) => this.#output.print(printSnapshot(snapshot))))
  }
}
