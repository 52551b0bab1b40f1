import type { NodeId } from '../../core/frame.ts'
import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import type { DialState } from '../../tracker/ports.ts'
import type { DialOutcome, FailedDial } from './network.ts'

/** What to connect to: a node with a known id, or a seed, where any node may answer. */
export interface Target {
  readonly peer: NodeId | undefined
  readonly addresses: readonly string[]
}

export interface RediallerOptions {
  readonly clock: Clock
  readonly random: Random
  readonly redialMs: number
  readonly redialMaxMs: number
  readonly isConnected: (target: Target) => boolean
  /** Dials all addresses of a target. Never calls `done` synchronously. */
  readonly dial: (target: Target, done: (outcome: DialOutcome) => void) => Timer
  /**
   * A dial failed.
   *
   * @param isFirst - whether it is the first failure since the target was last connected
   */
  readonly failed: (target: Target, outcome: FailedDial, isFirst: boolean) => void
}

interface RedialState {
  target: Target
  /** Whether anybody has ever answered. */
  hasAnswered: boolean
  failures: number
  /** The pause before the next dial, or the dial itself. */
  pending: Timer | undefined
  /** When the next dial starts. Infinity: none is planned. */
  nextAt: number
  outcome?: FailedDial
}

/** Dials its targets until they are connected. The pauses grow up to `redialMaxMs`. */
export class Redialler {
  readonly #options: RediallerOptions
  readonly #states = new Map<string, RedialState>()

  constructor(options: RediallerOptions) {
    this.#options = options
  }

  target(key: string): Target | undefined {
    return this.#states.get(key)?.target
  }

  /** Number of nodes among the targets, by whether the last dial failed. Seeds do not count. */
  get peerCounts(): { readonly reachable: number; readonly unreachable: number } {
    let [reachable, unreachable] = [0, 0]
    for (const { target, failures } of this.#states.values()) {
      if (target.peer === undefined) continue
      if (failures === 0) reachable++
      else unreachable++
    }
    return { reachable, unreachable }
  }

  /** Whether one of the nodes has this address. */
  hasPeerAt(address: string): boolean {
    return [...this.#states.values()].some(
      ({ target }) => target.peer !== undefined && target.addresses.includes(address),
    )
  }

  /** Adds a target, or changes its addresses, and dials it at once. */
  add(key: string, target: Target): void {
    const state = this.#states.get(key) ?? {
      target,
      hasAnswered: false,
      failures: 0,
      pending: undefined,
      nextAt: Infinity,
    }
    state.target = target
    state.failures = 0
    this.#states.set(key, state)
    this.#redial(state)
  }

  remove(key: string): void {
    this.#states.get(key)?.pending?.cancel()
    this.#states.delete(key)
  }

  /** A connection broke. Dials every disconnected target at once, because a refused dial proves a death. */
  redialDisconnected(): void {
    for (const state of this.#states.values()) {
      if (state.pending === undefined && !this.#options.isConnected(state.target)) {
        state.failures = 0
        this.#redial(state)
      }
    }
  }

  /** Targets whose last dials failed, and seeds that have not answered yet. */
  dials(): readonly DialState[] {
    return [...this.#states].flatMap(([where, { target, hasAnswered, failures, nextAt, outcome }]) =>
      failures > 0 || (target.peer === undefined && !hasAnswered)
        ? [{ where, failures, nextInMs: nextAt - this.#options.clock.now(), lastFailure: outcome }]
        : [],
    )
  }

  stop(): void {
    for (const key of [...this.#states.keys()]) this.remove(key)
  }

  #redial(state: RedialState): void {
    state.pending?.cancel()
    state.pending = undefined
    state.nextAt = Infinity
    const { target } = state
    if (this.#options.isConnected(target)) {
      state.hasAnswered = true
      state.failures = 0
      return
    }
    state.pending = this.#options.dial(target, (outcome) => {
      state.pending = undefined
      this.#dialled(state, target, outcome)
    })
  }

  #dialled(state: RedialState, target: Target, outcome: DialOutcome): void {
    state.hasAnswered ||= outcome === 'connected' || outcome === 'met'
    if (outcome === 'connected') {
      state.failures = 0
      return
    }
    const pauseMs = this.#pauseMs(state.failures)
    // Before the call of `failed`, which may remove the target.
    state.pending = this.#options.clock.setTimer(() => this.#redial(state), pauseMs)
    state.nextAt = this.#options.clock.now() + pauseMs
    if (outcome === 'met') return
    state.failures += 1
    state.outcome = outcome
    this.#options.failed(target, outcome, state.failures === 1)
  }

  #pauseMs(failures: number): number {
    const { random, redialMs, redialMaxMs } = this.#options
    return Math.min(redialMaxMs, redialMs * 2 ** failures) * (0.5 + random.next() / 2)
  }
}
