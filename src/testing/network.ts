import { isError } from '../base/realms.ts'
import { subscription, type Subscription } from '../base/subscription.ts'
import { simulatedHttp } from './calls/http-server.ts'
import { MemoryNetwork } from './memory/network.ts'
import { memoryTransport } from './memory/transport.ts'
import type { MemoryTransport, MemoryTransportOptions } from './memory/transport.ts'
import type { LinkMessage, MemoryNetworkOptions } from './memory/settings.ts'
import { EventLog } from './event-log.ts'
import { LINK_DEFAULTS, Links } from './links.ts'
import type { LinkFaults } from './links.ts'
import { NODE_EVENTS, type NodeEventName } from './node-events.ts'
import { SeededRandom } from './random.ts'
import { VirtualClock } from './virtual-clock.ts'

export interface SimulatedNetworkOptions
  extends Partial<LinkFaults>, Omit<MemoryNetworkOptions, 'clock' | 'random' | 'policy' | 'rejects'> {
  /** Determines all random numbers. The same seed gives exactly the same run. */
  readonly seed: number
  /** How many events `log` keeps. */
  readonly logLimit?: number
  /** The events that nodes record for `events()`. Default: all. Those of 1,000 nodes take gigabytes. */
  readonly record?: readonly NodeEventName[]
  /**
   * The part of one core that each node has at its start: see `NodeClock.limitCpu`. Default: work takes no time.
   *
   * It counts the work of rollcall, with the costs of a process that has just started. Your own listeners take no time.
   */
  readonly cpuShare?: number
}

/** A node or its address. Links belong to addresses, so they stay when a node restarts. */
export type Member = string | { readonly address: string }
export type Members = Member | readonly Member[]

/** A message that was sent over a link. */
export interface Passage extends LinkMessage {
  readonly atMs: number
  /** The delay of each copy that arrives, in ms. Empty: the message is lost. */
  readonly delaysMs: readonly number[]
}

/** All messages that were sent over links. Includes lost messages and every hop of gossip. */
export interface Traffic {
  readonly gossip: { readonly messages: number; readonly bytes: number }
  readonly sync: { readonly messages: number; readonly bytes: number }
  readonly probe: { readonly messages: number; readonly bytes: number }
  readonly view: { readonly messages: number; readonly bytes: number }
  readonly pubsub: { readonly messages: number; readonly bytes: number }
  /** Dials, flow control, resets and keep-alives. */
  readonly control: { readonly messages: number; readonly bytes: number }
}

/** Enough lines to see the cause of a failure, and few enough to read. */
const FAILURE_LOG_LINES = 40

const addressOf = (member: Member): string => (typeof member === 'string' ? member : member.address)

const addressesOf = (members: Members): readonly string[] =>
  Array.isArray(members) ? members.map(addressOf) : [addressOf(members as Member)]

/**
 * A simulated network with faults. Its virtual time passes only in `run`, `until` and `settle`. The same seed gives
 * exactly the same run.
 */
export class SimulatedNetwork {
  readonly seed: number
  readonly clock = new VirtualClock()
  /** Random numbers for your own scenario. Using them does not change the simulation. */
  readonly random: SeededRandom
  /** The events that nodes record. */
  readonly record: readonly NodeEventName[]
  /** @internal */
  readonly cpuShare: number | undefined
  readonly #network: MemoryNetwork
  readonly #links: Links
  readonly #log: EventLog
  /** The transport of the latest process at each address. */
  readonly #transports = new Map<string, MemoryTransport>()
  readonly #taps = new Set<(passage: Passage) => void>()
  readonly #endCallbacks: (() => void)[] = []
  readonly #traffic = {
    gossip: { messages: 0, bytes: 0 },
    sync: { messages: 0, bytes: 0 },
    probe: { messages: 0, bytes: 0 },
    view: { messages: 0, bytes: 0 },
    pubsub: { messages: 0, bytes: 0 },
    control: { messages: 0, bytes: 0 },
  }

  constructor(options: SimulatedNetworkOptions) {
    const {
      seed,
      logLimit = 1_000,
      record = NODE_EVENTS,
      loss,
      gossipLoss,
      delayMs,
      repeat,
      reorder,
      strayMs,
      bytesPerSecond,
      cpuShare,
      ...network
    } = options
    this.seed = seed
    this.random = new SeededRandom(seed)
    this.record = record
    this.cpuShare = cpuShare
    this.#log = new EventLog(logLimit)
    const faults = { loss, gossipLoss, delayMs, repeat, reorder, strayMs, bytesPerSecond }
    const definedFaults = Object.fromEntries(
      Object.entries(faults).filter(([, value]) => value !== undefined),
    )
    this.#links = new Links({ ...LINK_DEFAULTS, ...definedFaults }, this.random.fork('links'))
    this.#network = new MemoryNetwork({
      ...network,
      clock: this.clock,
      random: this.random.fork('dials'),
      policy: (message) => this.#pass(message),
      rejects: (from, to) => this.#links.rejects(from, to),
    })
  }

  /**
   * Creates a transport on this network, but does not start it. Pass it a clock of `clock.node()` to be able to stall
   * or kill its node.
   */
  transport(options: MemoryTransportOptions = {}): MemoryTransport {
    const transport = memoryTransport(this.#network, options)
    transport.simulatedHttp = simulatedHttp(transport.host, this.clock)
    this.#transports.set(transport.address, transport)
    return transport
  }

  /** Blocks all messages between two groups, in both directions, until `heal`. */
  partition(a: Members, b: Members): void {
    this.oneWay(a, b)
    this.oneWay(b, a)
  }

  /** Blocks all messages from one group to another, but not back, until `heal`. */
  oneWay(from: Members, to: Members): void {
    this.note(`cut ${addressesOf(from).join(' ')} > ${addressesOf(to).join(' ')}`)
    for (const sender of addressesOf(from)) {
      for (const receiver of addressesOf(to)) this.#links.cut(sender, receiver)
    }
  }

  /** Blocks all messages to and from these nodes until `heal`, like an unplugged network cable. */
  isolate(members: Members): void {
    this.note(`isolate ${addressesOf(members).join(' ')}`)
    for (const address of addressesOf(members)) this.#links.isolate(address)
  }

  /**
   * Refuses all dials from one group to another, but not back, until `heal`, like a firewall that rejects. Open connections
   * stay: `node.transport.sever(other.id)` resets them.
   */
  reject(from: Members, to: Members): void {
    this.note(`reject ${addressesOf(from).join(' ')} > ${addressesOf(to).join(' ')}`)
    for (const sender of addressesOf(from)) {
      for (const receiver of addressesOf(to)) this.#links.reject(sender, receiver)
    }
  }

  /** Ends every `partition`, `oneWay`, `isolate` and `reject`. The nodes still have to reconnect. */
  heal(): void {
    this.note('heal')
    this.#links.heal()
  }

  /**
   * Removes the link between two nodes permanently. Closes their connection immediately. `heal` does not restore it.
   */
  cutLink(a: Member, b: Member): void {
    this.note(`cut link ${addressOf(a)} - ${addressOf(b)}`)
    this.#links.remove(addressOf(a), addressOf(b))
    this.#links.remove(addressOf(b), addressOf(a))
    this.#severClosedLinks()
  }

  /**
   * Removes all links except these, permanently. Closes the other connections immediately. Use it to build a
   * topology, for example a line.
   */
  limitLinks(pairs: readonly (readonly [Member, Member])[]): void {
    const both = pairs.flatMap(([a, b]) => [
      [addressOf(a), addressOf(b)] as const,
      [addressOf(b), addressOf(a)] as const,
    ])
    this.note(`limit links to ${pairs.map(([a, b]) => `${addressOf(a)} - ${addressOf(b)}`).join(', ')}`)
    this.#links.allowOnly(both)
    this.#severClosedLinks()
  }

  /** Sets some faults of the links between two groups, in both directions. */
  setFaults(a: Members, b: Members, faults: Partial<LinkFaults>): void {
    for (const one of addressesOf(a)) {
      for (const other of addressesOf(b)) {
        this.#links.setFaults(one, other, faults)
        this.#links.setFaults(other, one, faults)
      }
    }
  }

  /** Lets `ms` virtual ms pass. Rejects with a `SimulationFailure` if a callback throws. */
  async run(ms: number): Promise<void> {
    try {
      await this.clock.advance(ms)
    } catch (error) {
      throw this.failure(error)
    }
  }

  /**
   * Runs until the condition is true, and checks it every `everyMs` virtual ms. Rejects with a `SimulationFailure`
   * after `withinMs`. `what` describes the condition in the message.
   */
  async until(what: string, withinMs: number, condition: () => boolean, everyMs = 10): Promise<void> {
    const deadline = this.clock.now() + withinMs
    while (!condition()) {
      if (this.clock.now() >= deadline) throw this.failure(`not within ${withinMs} ms: ${what}`)
      await this.run(Math.min(everyMs, deadline - this.clock.now()))
    }
  }

  /** Runs until the promise settles, and returns its value. Rejects with a `SimulationFailure` after `withinMs`. */
  async settle<T>(promise: Promise<T>, withinMs = 60_000): Promise<T> {
    let settled = false
    const onSettled = (): void => void (settled = true)
    promise.then(onSettled, onSettled)
    await this.until('a promise settles', withinMs, () => settled, 1)
    return promise
  }

  /** Registers a callback for `end`. */
  onEnd(callback: () => void): void {
    this.#endCallbacks.push(callback)
  }

  /**
   * Ends the simulation. All nodes crash, which frees their memory. `using net = …` calls it at the end of the block.
   */
  end(): void {
    for (const callback of this.#endCallbacks.splice(0)) callback()
  }

  [Symbol.dispose](): void {
    this.end()
  }

  /** Everything that was sent so far. */
  get traffic(): Traffic {
    return structuredClone(this.#traffic)
  }

  /** Calls the listener for every message that is sent. Returns a function that removes the listener. */
  tap(listener: (passage: Passage) => void): Subscription {
    this.#taps.add(listener)
    return subscription(() => this.#taps.delete(listener))
  }

  /** Adds a line to the log. Pass a function if the text is expensive: it is called only when the log is read. */
  note(text: string | (() => string)): void {
    this.#log.add(this.clock.now(), typeof text === 'string' ? () => text : text)
  }

  /** Returns the last events, oldest first: gossip and sync messages, faults and notes. */
  log(): string[] {
    return this.#log.lines()
  }

  /** Creates an error with the seed, the virtual time and the last events. */
  failure(reason: unknown): Error {
    if (reason instanceof SimulationFailure) return reason
    return new SimulationFailure(
      `seed ${this.seed}, at ${this.clock.now().toFixed(3)} ms: ${isError(reason) ? reason.message : String(reason)}`,
      this.#log.lines(FAILURE_LOG_LINES),
      { cause: reason },
    )
  }

  #pass(message: LinkMessage): readonly number[] {
    const delaysMs = this.#links.pass(message, this.clock.now())
    const bytes = message.payload?.length ?? 0
    const total = this.#traffic[message.kind]
    total.messages += 1
    total.bytes += bytes
    const atMs = this.clock.now()
    if (message.kind === 'gossip' || message.kind === 'sync') {
      this.#log.add(atMs, () => {
        const result =
          delaysMs.length === 0 ? 'lost' : delaysMs.map((delay) => `+${delay.toFixed(3)}`).join(' ')
        return `${message.from} > ${message.to} ${message.kind} ${bytes} B ${result}`
      })
    }
    for (const tap of this.#taps) tap({ ...message, atMs, delaysMs })
    return delaysMs
  }

  #severClosedLinks(): void {
    for (const one of this.#transports.values()) {
      for (const other of this.#transports.values()) {
        if (one !== other && !this.#links.isOpen(one.address, other.address)) one.sever(other.id)
      }
    }
  }
}

/** A simulation failed. The message contains the seed, which repeats the run, and the last events. */
export class SimulationFailure extends Error {
  override readonly name = 'SimulationFailure'
  /** The last events, oldest first. */
  readonly lines: readonly string[]

  constructor(message: string, lines: readonly string[], options: ErrorOptions) {
    super([message, ...lines].join('\n'), options)
    this.lines = lines
  }
}

/**
 * Runs a scenario on a new network, then ends the simulation. Rejects with a `SimulationFailure` if the scenario
 * throws, for example because an assertion fails.
 */
export async function simulate(
  options: SimulatedNetworkOptions,
  scenario: (net: SimulatedNetwork) => Promise<void>,
): Promise<void> {
  const net = new SimulatedNetwork(options)
  try {
    await scenario(net)
  } catch (error) {
    throw net.failure(error)
  } finally {
    net.end()
  }
}
