import type { NodeId } from '../core/frame.ts'
import {
  splitCreateRegistryOptions,
  type CreateRegistryOptions,
  type ProfileOption,
} from '../node/create-options.ts'
import type { RegistryOptions } from '../registry/options.ts'
import { createRegistry } from '../registry/create-registry.ts'
import type { Registry } from '../registry/registry.ts'
import { resolveTrackerOptions } from '../tracker/options.ts'
import type { ResolvedTrackerOptions } from '../tracker/options.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { MemoryTransport } from './memory/transport.ts'
import type { SimulatedNetwork } from './network.ts'
import { recordEvents } from './node-events.ts'
import type { NodeEventName, RecordedEvent } from './node-events.ts'
import type { NodeClock } from './virtual-clock.ts'

/**
 * Options of a simulated node: those of `createRegistry` without the ones for the network. The simulation provides the
 * name, clock, random numbers and transport.
 */
export type SimNodeOptions = Omit<RegistryOptions, 'transport' | 'clock' | 'random' | 'name' | 'logger'> &
  ProfileOption &
  Pick<CreateRegistryOptions, 'logger'>

export interface SimNodeSetup {
  readonly net: SimulatedNetwork
  readonly name: string
  /** Addresses to join, at the first start and after every restart. */
  readonly join: readonly string[]
  readonly options: SimNodeOptions
}

/** A running process of the node. */
interface SimProcess {
  readonly clock: NodeClock
  readonly transport: MemoryTransport
  readonly registry: Registry
  readonly options: ResolvedTrackerOptions
}

/**
 * A complete node in a simulated network: a registry, its tracker and a transport. Its process can crash, stall,
 * close and restart. The name and the address stay the same.
 */
export class SimNode {
  readonly net: SimulatedNetwork
  readonly name: string
  readonly address: string
  readonly #setup: SimNodeSetup
  readonly #ids: NodeId[] = []
  readonly #events: RecordedEvent[] = []
  #starts = 0
  #wallOffset = 0
  #process: SimProcess | undefined

  private constructor(setup: SimNodeSetup) {
    this.#setup = setup
    this.net = setup.net
    this.name = setup.name
    this.address = simAddress(setup.name)
  }

  /** Starts a node. It may not have met other nodes yet when this resolves. */
  static async start(setup: SimNodeSetup): Promise<SimNode> {
    const node = new SimNode(setup)
    await node.#start(node.#nextId())
    setup.net.onEnd(() => {
      if (node.alive) node.crash()
    })
    return node
  }

  /** The node id of the running process, or of the last one. */
  get id(): NodeId {
    return this.#ids.at(-1) ?? ''
  }

  /** All node ids that this node has had. */
  get ids(): readonly NodeId[] {
    return this.#ids
  }

  /** Whether the process runs. False after `crash` and `close`, until `restart`. */
  get alive(): boolean {
    return this.#process !== undefined
  }

  /** Throws if the process does not run. So do `tracker`, `transport`, `clock` and `options`. */
  get registry(): Registry {
    return this.#running().registry
  }

  get tracker(): Tracker {
    return this.#running().registry.tracker
  }

  get transport(): MemoryTransport {
    return this.#running().transport
  }

  get clock(): NodeClock {
    return this.#running().clock
  }

  /** The options of its tracker, with all defaults. */
  get options(): ResolvedTrackerOptions {
    return this.#running().options
  }

  /**
   * Returns all events since the first start or the last `forgetEvents`, in order. Includes events before a restart.
   * Throws if you ask for an event that the option `record` of the network leaves out.
   */
  events(): readonly RecordedEvent[]
  events<Name extends NodeEventName>(name: Name): readonly RecordedEvent<Name>[]
  events(name?: NodeEventName): readonly RecordedEvent[] {
    if (name === undefined) return [...this.#events]
    // An empty list would let a test pass that expects no such event.
    if (!this.net.record.includes(name))
      throw new Error(`${name} is not recorded; add it to the option record`)
    return this.#events.filter((event) => event.name === name)
  }

  forgetEvents(): void {
    this.#events.length = 0
  }

  /** Simulates `kill -9`: other nodes get no message. The machine resets its connections and refuses new ones. */
  crash(): void {
    const { transport, clock, registry } = this.#running()
    this.net.note(`${this.name} crashes`)
    this.#process = undefined
    transport.crash()
    clock.kill()
    // Sends nothing, because the transport has crashed. It only releases what open monitors hold in memory.
    void registry.close()
  }

  /** Leaves the cluster and stops the process. Takes virtual time: use `await net.settle(node.close())`. */
  async close(): Promise<void> {
    const { registry } = this.#running()
    this.net.note(`${this.name} closes`)
    this.#process = undefined
    await registry.close()
  }

  /**
   * Starts the node again with the same address and options, but without its services. Crashes it first if it runs.
   * `sameIdentity: false` gives it a new node id.
   */
  async restart({ sameIdentity = true }: { readonly sameIdentity?: boolean } = {}): Promise<void> {
    if (this.alive) this.crash()
    this.net.note(`${this.name} restarts`)
    await this.#start(sameIdentity ? this.id : this.#nextId())
  }

  /** Simulates SIGSTOP for `ms`. No callback runs during this time, then all late callbacks run. */
  stall(ms: number): void {
    this.net.note(`${this.name} stalls for ${ms} ms`)
    this.#running().clock.stall(ms)
  }

  /** Moves the wall clock of its machine by `ms`, which may be negative. */
  jumpWall(ms: number): void {
    this.net.note(`the wall clock of ${this.name} jumps by ${ms} ms`)
    this.#wallOffset += ms
    this.#process?.clock.jumpWall(ms)
  }

  async #start(id: NodeId): Promise<void> {
    const { net, name, join, options } = this.#setup
    this.#starts += 1
    // This text determines the random numbers: a change would give every seed another run.
    const random = net.random.fork(`${name}, life ${this.#starts}`)
    const clock = net.clock.node()
    clock.jumpWall(this.#wallOffset)
    if (net.cpuShare !== undefined) clock.limitCpu(net.cpuShare)
    const transport = net.transport({
      id,
      address: this.address,
      join,
      clock,
      random: random.fork('transport'),
    })
    const given = { ...options, name, transport, clock, random: random.fork('tracker') }
    const allOptions = { ...splitCreateRegistryOptions(given).rest, transport }
    const registry = await createRegistry(allOptions)
    recordEvents(registry, net.record, (event) => {
      if (!clock.killed) this.#record(event)
    })
    this.#process = { clock, transport, registry, options: resolveTrackerOptions(allOptions) }
  }

  #record(event: Omit<RecordedEvent, 'atMs'>): void {
    this.#events.push({ ...event, atMs: this.net.clock.now() })
    const { name, about } = event
    this.net.note(() => `${this.name}: ${name}${about === undefined ? '' : ` of ${about}`}`)
  }

  #nextId(): NodeId {
    const id = `${this.name}-${this.#ids.length + 1}`
    this.#ids.push(id)
    return id
  }

  #running(): SimProcess {
    if (this.#process === undefined) throw new Error(`${this.name} is not alive; call restart first`)
    return this.#process
  }
}

/**
 * Returns the address of the node with this name. Use it to set faults, for example `limitLinks`, before the node
 * starts.
 */
export const simAddress = (name: string): string => `/memory/${name}`

/**
 * Returns a filter for events about this node, under any of its node ids.
 *
 *     a.events('node_down').filter(from(b))
 */
export const from =
  (node: SimNode) =>
  (event: Pick<RecordedEvent, 'about'>): boolean =>
    event.about !== undefined && node.ids.includes(event.about)
