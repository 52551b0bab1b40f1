import { setTimeout } from 'node:timers/promises'
import { raisePriority } from '../../test/hosts/lab.ts'
import { until, type Child, type Fleet, type Launch } from '../../test/processes/fleet.ts'
import type { Profile } from '../../src/index.ts'
import type { Setup } from '../../test/processes/node.ts'
import { expectEqual } from '../services.ts'
import type { FaultCommands } from './worker.ts'

const OBSERVERS = 3
/**
 * Longer than every step takes, even on a busy machine. The slowest steps are a down period and the next dial after
 * it.
 */
const STEP_TIMEOUT_MS = 120_000

/** A process with an open registry. */
export interface Member {
  readonly child: Child<FaultCommands>
  readonly id: string
  readonly address: string
  /** When the node started to listen, monotonic ms. */
  readonly listeningAt: number
}

export interface FaultClusterOptions {
  readonly fleet: Fleet<FaultCommands>
  readonly profile: Profile
  /** Time between two lookups of an observer, ms. */
  readonly lookupPeriodMs: number
  /** Called with a description of each wrong observation. */
  readonly reportError: (message: string) => void
  /** How to start a process on host 1 to 5, and its listen address. Default: all run on loopback. */
  readonly host?: (number: number) => { readonly launch: Launch; readonly listen: string }
}

/** Five nodes: a stable provider, three observers, and one provider at a time that has a fault. */
export class FaultCluster {
  readonly #options: FaultClusterOptions
  #stableProvider: Member | undefined
  #observers: Member[] = []
  /** Ids of the providers that the benchmark has stopped. */
  readonly #stoppedIds = new Set<string>()
  #faultyProviders = 0

  constructor(options: FaultClusterOptions) {
    this.#options = options
  }

  get stableProvider(): Member {
    if (this.#stableProvider === undefined) throw new Error('call start first')
    return this.#stableProvider
  }

  /** The host of the providers that have a fault. */
  get faultyHost(): number {
    return OBSERVERS + 2
  }

  /** Starts the stable provider and the observers. */
  async start(): Promise<void> {
    this.#stableProvider = await this.#open(this.#spawn(1), 1, 'stable', 'provide')
    for (let index = 0; index < OBSERVERS; index++) {
      const host = index + 2
      this.#observers.push(await this.#open(this.#spawn(host), host, `observer-${index}`, 'observe'))
    }
    await this.#untilConnected([])
    for (const { child } of this.#observers) await child.ask('watch', this.#options.lookupPeriodMs)
    await this.untilReturned([this.stableProvider])
  }

  /** Starts a process for a faulty provider. Resolves when its code is loaded. */
  async spawnProvider(): Promise<Child<FaultCommands>> {
    const child = this.#spawn(this.faultyHost)
    await child.ask('loaded')
    return child
  }

  /** Starts a provider in this process. */
  startProvider(child: Child<FaultCommands>, setup: Partial<Setup> = {}): Promise<Member> {
    return this.#open(child, this.faultyHost, `faulty-${this.#faultyProviders++}`, 'provide', setup)
  }

  /** Waits until all observers find the provider and all nodes are connected. Then clears the recorded events. */
  async settle(provider: Member): Promise<void> {
    await this.untilReturned([this.stableProvider, provider])
    await this.#untilConnected([provider])
    // Random, so that faults do not always start at the same point of a period.
    await setTimeout(300 + 1_700 * Math.random())
    this.clearEvents()
  }

  /** Clears the recorded events, except the latest result of lookups. */
  clearEvents(): void {
    for (const { child } of this.#observers) {
      const last = child.events.findLast(({ kind }) => kind === 'returned')
      child.events.splice(0, Infinity, ...(last === undefined ? [] : [last]))
    }
  }

  /**
   * Kills a provider and waits until no lookup returns it. Does not wait for `service_down`: an observer that could
   * not reach the provider notices the death only at its next dial.
   */
  async stopProvider(provider: Member): Promise<void> {
    this.#stoppedIds.add(provider.id)
    await provider.child.kill()
    await this.untilReturned([this.stableProvider])
  }

  /** Stops the stable provider and the observers. */
  async stop(): Promise<void> {
    for (const { child } of [...this.#observers, this.stableProvider]) await child.kill()
  }

  /** Waits until lookups return exactly these providers. Returns when that began for each observer, in monotonic ms. */
  async untilReturned(providers: readonly Member[]): Promise<number[]> {
    const text = idsOf(providers)
    const times: number[] = []
    for (const { child } of this.#observers) {
      const last = () => child.events.findLast(({ kind }) => kind === 'returned')
      await until(() => last()?.text === text, {
        what: () =>
          `lookups return ${text}, not ${String(last()?.text)}:\n` +
          child.events.map((each) => JSON.stringify(each)).join('\n'),
        deadlineMs: STEP_TIMEOUT_MS,
      })
      times.push(last()?.at ?? NaN)
    }
    return times
  }

  /** Waits for `service_down` with this reason at every observer. Returns the time of each event, in monotonic ms. */
  async untilDown({ id }: Member, reason: string): Promise<number[]> {
    const times: number[] = []
    for (const { child } of this.#observers) {
      const down = await child.waitFor('service_down', ({ node }) => node === id, {
        deadlineMs: STEP_TIMEOUT_MS,
      })
      expectEqual('reason of service_down', down.reason, reason)
      times.push(down.at)
    }
    return times
  }

  /**
   * Checks that a fault affects only the faulty providers. Reports an error if lookups did not always return the stable
   * provider, if another node went down, or if the result of lookups changed more or less often than `changes` times.
   */
  checkOthers(faulty: readonly Member[], changes: number): void {
    const expectedDown = new Set([...this.#stoppedIds, ...faulty.map(({ id }) => id)])
    for (const { child } of this.#observers) {
      const results = child.events.filter(({ kind }) => kind === 'returned')
      const errors = child.events.filter(
        ({ kind, node }) =>
          (kind.endsWith('_down') && !expectedDown.has(node ?? '')) || ['isolated', 'error'].includes(kind),
      )
      const isStable = results.every(({ text }) => text?.split(' ').includes(this.stableProvider.id))
      if (isStable && errors.length === 0 && results.length === 1 + changes) continue
      const events = child.events.map((each) => JSON.stringify(each))
      const expected = `expected ${changes} changes of the lookup result, all with ${this.stableProvider.id}; events:`
      this.#options.reportError([expected, ...events].join('\n'))
    }
  }

  #spawn(host: number): Child<FaultCommands> {
    const child = this.#options.fleet.spawn(this.#options.host?.(host).launch)
    // Reduces the influence of other processes on the machine.
    if (process.getuid?.() === 0) raisePriority(child.pid)
    return child
  }

  async #open(
    child: Child<FaultCommands>,
    host: number,
    name: string,
    role: 'provide' | 'observe',
    setup: Partial<Setup> = {},
  ): Promise<Member> {
    const listen = this.#options.host?.(host).listen
    const opened = await child.ask(
      'open',
      {
        stack: 'default',
        name,
        join: this.#stableProvider === undefined ? [] : [this.#stableProvider.address],
        ...(listen === undefined ? {} : { listen }),
        profile: this.#options.profile,
        ...setup,
      },
      role,
    )
    return { child, ...opened }
  }

  /** Waits until all nodes are connected to each other. */
  async #untilConnected(faulty: readonly Member[]): Promise<void> {
    const all = [this.stableProvider, ...this.#observers, ...faulty]
    for (const { child, id } of all) {
      await until(
        async () => {
          const neighbours = await child.ask('neighbours')
          return all.every((other) => other.id === id || neighbours.includes(other.id))
        },
        { what: 'all nodes are connected to each other', deadlineMs: STEP_TIMEOUT_MS },
      )
    }
  }
}

const idsOf = (members: readonly Member[]): string =>
  members
    .map(({ id }) => id)
    .sort()
    .join(' ')
