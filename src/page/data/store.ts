import type { Lever, LeverEndReason } from '../../registry/api/levers.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { Clock, Random } from '../../base/time/clock.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import type { NodeStatus } from '../../http/streams/status.ts'
import type { Api } from './api.ts'
import { servicesOf } from './catalog.ts'
import { Connection, type StreamEvent } from './connection.ts'
import { describeEvent, describeRecord, type EventLine } from './describe-event.ts'
import { isForCluster, type Known } from './lever-kinds.ts'
import { messageOf } from './read-error.ts'
import { parseJson } from './parse-json.ts'
import { Refresher } from './refresher.ts'
import { Replica } from './replica.ts'
import { StaleInstances } from './stale-instances.ts'

const MAX_EVENTS = 200
/** A burst of events is shown together. */
const PUBLISH_MS = 200

/** State of the event stream. `since`: ms since the epoch. */
type Link =
  | { readonly kind: 'connecting' | 'open' | 'paused' | 'unauthorized' }
  | { readonly kind: 'lost'; readonly since: number; readonly reason: string }

/** Everything that the page knows without asking. A part is the same object until it changes. */
export interface PageState {
  readonly link: Link
  /** Whether the instances are complete: false from a `reset` until the next snapshot has arrived. */
  readonly isSynced: boolean
  /** Why a read has failed. '': none has. */
  readonly problem: string
  readonly status: NodeStatus | undefined
  readonly instances: readonly Instance[] | undefined
  /** Instances that lookups with `keep-last` still return. */
  readonly stale: readonly Instance[]
  readonly nodes: readonly NodeInfo[] | undefined
  /** The levers in force, oldest first. */
  readonly levers: readonly Lever[] | undefined
  /** The last expiry of the levers for the cluster that the page has seen, but not seen to end. Ms since the epoch, or 0. */
  readonly leversUntil: number
  /** Newest first: the events of the stream, then earlier records of the journal. `at`: ms since the epoch. */
  readonly events: readonly (EventLine & { readonly number: number; readonly at: number })[]
}

/** Before the first answer of the server. */
const INITIAL_STATE: PageState = {
  link: { kind: 'connecting' },
  isSynced: false,
  problem: '',
  status: undefined,
  instances: undefined,
  stale: [],
  nodes: undefined,
  levers: undefined,
  leversUntil: 0,
  events: [],
}

/** The fields of events that change the state. */
interface Payload {
  readonly instance?: Instance
  readonly lever?: Lever
  readonly reason?: LeverEndReason
}

export interface StoreOptions {
  readonly api: Pick<Api, 'events' | 'services' | 'nodes' | 'levers' | 'explain' | 'lastRecords'>
  readonly clock: Clock
  readonly random: Random
  readonly onChange: (state: PageState) => void
}

/** Follows the node that serves the page. It reads all instances once, and again only after a `reset` of the stream. */
export class Store {
  readonly #options: StoreOptions
  readonly #connection: Connection
  readonly #replica = new Replica()
  readonly #staleInstances: StaleInstances
  readonly #readers: Readonly<Record<'instances' | 'nodes' | 'levers' | 'stale' | 'journal', Refresher>>
  readonly #publisher: Refresher
  /** Messages of the reads that failed, by reader. */
  readonly #problems = new Map<string, string>()
  /** The expiry of each lever that counts for `leversUntil`. */
  readonly #expiries = new Map<string, number>()
  #state = INITIAL_STATE
  /** Number of events `begin` and `reset`. */
  #resets = 0
  #hasJournal = false
  /** When the stream began, on the clock of the node. Undefined: it has not. */
  #beganAt: number | undefined

  constructor(options: StoreOptions) {
    const { api, clock, random } = options
    this.#options = options
    this.#staleInstances = new StaleInstances((service) =>
      api.explain(service, { stale: 'keep-last', reason: 'stale' }),
    )
    this.#readers = {
      instances: this.#reader('instances', 2_000, Infinity, () => this.#readInstances()),
      // Events tell of most changes of a node, but not of its name or the end of its flapping.
      nodes: this.#reader('nodes', 1_000, 30_000, async () => this.#set({ nodes: await api.nodes() })),
      levers: this.#reader('levers', 1_000, Infinity, async () => this.#setLevers(await api.levers())),
      stale: this.#reader('stale', 1_000, 10_000, () => this.#readStale()),
      journal: this.#reader('journal', 2_000, Infinity, () => this.#readJournal()),
    }
    this.#publisher = new Refresher({
      read: () => Promise.resolve().then(() => this.#publish()),
      onError: (error) => this.#problems.set('page', String(error)),
      clock,
      minIntervalMs: PUBLISH_MS,
      maxIntervalMs: Infinity,
    })
    this.#connection = new Connection({
      open: (lastId, signal) => api.events(lastId, signal),
      clock,
      random,
      onEvent: (event) => this.#receive(event),
      onLost: (reason) => {
        const { link } = this.#state
        this.#set({
          link: { kind: 'lost', since: link.kind === 'lost' ? link.since : clock.wallNow(), reason },
        })
      },
      onUnauthorized: () => this.#set({ link: { kind: 'unauthorized' } }),
    })
  }

  /** Starts, or continues after `pause` or with a new token. */
  start(): void {
    this.#set({ link: { kind: 'connecting' } })
    this.#connection.start()
  }

  /** Closes the stream and reads nothing. A browser has only six connections to a server, for all its tabs together. */
  pause(): void {
    this.#connection.stop()
    this.#set({ link: { kind: 'paused' } })
  }

  /** Reads the nodes again. Their times of silence change without an event. */
  refreshNodes(): void {
    this.#readers.nodes.request()
  }

  /** Reads the levers again, sooner than the node would tell of a change. */
  refreshLevers(): void {
    this.#readers.levers.request()
  }

  #receive({ name, data }: StreamEvent): void {
    const { instances, nodes, levers, stale, journal } = this.#readers
    if (this.#state.link.kind !== 'open') {
      this.#set({ link: { kind: 'open' } })
      nodes.request()
      journal.request()
      if (this.#resets > 0 && !this.#state.isSynced) instances.request()
    }
    if (name === 'status') {
      const status = JSON.parse(data) as NodeStatus
      this.#beganAt ??= status.at
      this.#set({ status })
      if (this.#state.levers?.map(({ id }) => id).join() !== status.levers.join()) levers.request()
      return
    }
    if (name === 'begin' || name === 'reset') {
      this.#resets++
      this.#set({ isSynced: false })
      instances.request()
      if (name === 'begin') return
    }
    const line = describeEvent(name, data, () => this.#known())
    const { instance, lever, reason } = parseJson(data) as Payload
    if (instance !== undefined) this.#replica.set(instance.id, name === 'service_down' ? undefined : instance)
    else if (lever !== undefined) this.#leverChanged(lever, reason)
    else if (name === 'service_stale') this.#staleInstances.add(line.subject)
    else nodes.request()
    if (instance === undefined || this.#state.stale.some((each) => each.name === instance.name))
      stale.request()
    const { events } = this.#state
    const added = { ...line, number: (events[0]?.number ?? 0) + 1, at: this.#options.clock.wallNow() }
    this.#set({ events: [added, ...events.slice(0, MAX_EVENTS - 1)] })
  }

  #known(): Known {
    const { stale, nodes = [] } = this.#state
    return { services: servicesOf(this.#replica.instances ?? [], stale, nodes, []), nodes }
  }

  /** @param end - undefined: the lever was pulled. */
  #leverChanged(lever: Lever, end: LeverEndReason | undefined): void {
    const others = this.#state.levers?.filter(({ id }) => id !== lever.id)
    this.#expiries.delete(lever.id)
    this.#setLevers(others && end === undefined ? [...others, lever] : others)
  }

  #setLevers(levers: readonly Lever[] | undefined): void {
    for (const { id, until } of levers?.filter(isForCluster) ?? []) this.#expiries.set(id, until)
    this.#set({ levers, leversUntil: Math.max(0, ...this.#expiries.values()) })
  }

  async #readInstances(): Promise<void> {
    const resets = this.#resets
    if (this.#state.isSynced) return
    await this.#replica.load(() => this.#options.api.services())
    this.#set({ isSynced: resets === this.#resets })
  }

  /** Adds what happened before the stream began, once. */
  async #readJournal(): Promise<void> {
    const beganAt = this.#beganAt
    if (this.#hasJournal || beganAt === undefined) return
    const records = await this.#options.api.lastRecords(MAX_EVENTS)
    this.#hasJournal = true
    const earlier = records
      .filter(({ at }) => at <= beganAt)
      .toReversed()
      .map((record, index) => ({ ...describeRecord(record), number: -index, at: record.at }))
    this.#set({ events: [...this.#state.events, ...earlier].slice(0, MAX_EVENTS) })
  }

  async #readStale(): Promise<void> {
    const stale = await this.#staleInstances.read()
    if (stale.length > 0 || this.#state.stale.length > 0) this.#set({ stale })
  }

  /** A reader that works only while the stream is open, and repeats a read that has failed. */
  #reader(name: string, minIntervalMs: number, maxIntervalMs: number, read: () => Promise<void>): Refresher {
    const reader = new Refresher({
      read: async () => {
        // The events that arrive together are applied first.
        await Promise.resolve()
        if (this.#state.link.kind !== 'open') return
        await read()
        if (this.#problems.delete(name)) this.#publisher.request()
      },
      onError: (error) => {
        this.#problems.set(name, messageOf(error))
        this.#publisher.request()
        reader.request()
      },
      clock: this.#options.clock,
      minIntervalMs,
      maxIntervalMs,
    })
    return reader
  }

  #set(changes: Partial<PageState>): void {
    this.#state = { ...this.#state, ...changes }
    this.#publisher.request()
  }

  #publish(): void {
    const [problem = ''] = this.#problems.values()
    this.#options.onChange({ ...this.#state, instances: this.#replica.instances, problem })
  }
}
