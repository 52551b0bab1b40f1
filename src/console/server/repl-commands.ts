import { EventEmitter } from 'node:events'
import { inspect } from 'node:util'
import { systemClock } from '../../base/time/system.ts'
import { argumentError, checkOptions } from '../../base/validation.ts'
import { QUESTIONS, type Args, type QuestionName } from '../../questions/questions.ts'
import { isRegistry, trackerOf, type Subject } from '../../questions/subject.ts'
import { filterOf, isIdle } from '../../registry/api/describe-lever.ts'
import type { Lever, LeverSpec } from '../../registry/api/levers.ts'
import type { LookupOptions, LookupResult } from '../../registry/api/lookups.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { WatchOptions } from '../../registry/api/watches.ts'
import { FORWARDED_EVENTS, onForwardedEvents } from '../../registry/forwarded-events.ts'
import type { Examination, ExamineOptions } from '../../registry/operations/doctor/types.ts'
import type { Registry } from '../../registry/registry.ts'
import { readMoment } from '../moment.ts'
import { printEvent } from '../output/event-line.ts'
import { printExamination } from '../output/examination.ts'
import { printIdle, printLevers } from '../output/lever-views.ts'
import { PRINTERS } from '../output/printers.ts'
import { withPrinter } from '../output/table.ts'
import { printHolders, printLookup, printServices, printSnapshot } from '../output/views.ts'
import { helpText } from './help.ts'
import { printMetrics } from './metrics-text.ts'
import { answer } from './remote-commands.ts'

/** Where the commands of a session print. */
export interface CommandOutput {
  /** In characters. */
  readonly width: number
  readonly hasColours: boolean
  print(text: string): void
}

const OF_TRACKERS: readonly string[] = ['nodes', 'topics', 'list', 'pubsubs'] satisfies QuestionName[]

/** The arguments in their order, and then the options. People may write a moment as a text, such as `'13:02'`. */
function argsOf(name: QuestionName, values: readonly unknown[]): Args {
  const [names, known] = [Object.keys(QUESTIONS[name].args ?? {}), QUESTIONS[name].options ?? {}]
  const [args, given = {}] = [
    Object.fromEntries(names.map((arg, at) => [arg, values[at]])),
    values[names.length],
  ]
  // A mistake such as `drain({ graceMs })` must not drain anything.
  if (name === 'drain' && !['string', 'undefined'].includes(typeof args['name']))
    throw argumentError('The name', args['name'], 'must be that of a service')
  if (QUESTIONS[name].options === undefined) return args
  checkOptions(given, [...Object.keys(known), 'signal'])
  const read = (option: string, value: unknown): unknown =>
    known[option]?.flag?.[2] === 'moment' && typeof value === 'string'
      ? readMoment(value, systemClock.wallNow())
      : value
  return {
    ...args,
    options: Object.fromEntries(
      Object.entries(given as object).map(([option, value]) => [option, read(option, value)]),
    ),
  }
}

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
  if (registry.internals.unavailable.has(name)) return instances
  const ofNode = registry.services(undefined, { node: name })
  // Only a terminal has a width. Programs read the output of a script.
  if (ofNode.length > 0 && output.width < Infinity)
    output.print('No service has this name. These are the services of the node:')
  return ofNode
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
    const output = this.#output
    const names = Object.keys(PRINTERS).filter((name) => isRegistry(subject) || OF_TRACKERS.includes(name))
    const globals: Readonly<Record<string, unknown>> = {
      ...(isRegistry(subject) && this.#globalsOf(subject)),
      ...Object.fromEntries(
        names.map((name) => [name, (...values: unknown[]) => this.#ask(name as QuestionName, values)]),
      ),
      tracker: trackerOf(subject),
      diagnostics: () =>
        withPrinter(subject.diagnostics(), (all) => inspect(all, { depth: null, maxArrayLength: null })),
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

  #ask(name: QuestionName, values: readonly unknown[]): unknown {
    const args = argsOf(name, values)
    const show = (result: object): object =>
      withPrinter(result, () => PRINTERS[name]?.(result as never, this.#output.width, args) ?? '')
    const result = answer(this.#subject, name, args) as object
    return result instanceof Promise ? this.#slow(result.then(show)) : show(result)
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
      withPrinter(await registry.examine(options), printExamination)
    const showLever = (lever: Lever): Lever => withPrinter(lever, () => printLevers([lever], output.width))
    return {
      registry,
      services: (name?: string, options?: { readonly node?: string }): readonly Instance[] => {
        const nodes = registry.nodes()
        return withPrinter(servicesOf(registry, output, name, options), (list) =>
          printServices(list, nodes, output.width),
        )
      },
      lookup: (name: string, requirement?: string, options?: LookupOptions): LookupResult => {
        const [result, nodes] = [registry.lookup(name, requirement, options), registry.nodes()]
        const ofKey = options?.key === undefined ? [] : registry.explain(name, requirement, options)
        return withPrinter(result, () => printLookup(result, nodes, output.width) + printHolders(ofKey))
      },
      watch: (name: string, requirement?: string, options?: WatchOptions): void =>
        this.#watch(registry, name, requirement, options),
      pull: (spec: LeverSpec) => showLever(this.#pull(registry, spec)),
      release: (id: string) => showLever(registry.levers.release(id)),
      examine,
      doctor: (options?: ExamineOptions) => this.#slow(examine(options)),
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
