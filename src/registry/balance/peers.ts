import type { Instance } from '../api/types.ts'
import type { CallRecord } from './call-records.ts'
import type { Failure, FailureWindow, FullTally, Moment } from './failure-window.ts'
import { matchesOf, type Matches, type Matching } from './matching.ts'
import { isStreakWorse, type PeerCalls } from './streak-verdict.ts'
import { NO_CALLS, OUTDATED_MS, type Result, type VersionCalls } from './version-calls.ts'

/** A streak is compared with a sample of so many instances, so that an outage of a large service stays cheap. */
const SAMPLED_PEERS = 50

type Subject = Pick<Instance, 'id' | 'version'>
type Records = ReadonlyMap<string, Readonly<CallRecord>>

/** What the breaker asks about the other instances after one failed call. It changes nothing. */
export class Peers {
  readonly kind: Failure
  readonly instances: readonly Instance[]
  readonly #matches: Matches
  readonly #result: Result
  readonly #calls: ReadonlyMap<string, VersionCalls>
  readonly #records: Records

  constructor(
    kind: Failure,
    result: Result,
    matching: Matching,
    calls: ReadonlyMap<string, VersionCalls>,
    records: Records,
  ) {
    this.kind = kind
    this.instances = matching.all()
    this.#matches = matchesOf(matching)
    this.#result = result
    this.#calls = calls
    this.#records = records
  }

  /** Whether any peer does better than this streak. One is enough, because most instances may be broken. */
  isStreakWorse(subject: Subject, own: FailureWindow): boolean {
    const peers = this.#sample()
    if (peers.length === 0) return this.kind === 'error'
    return peers.some(({ id, version }) => {
      const { pending = 0, windows, timer, reduction } = this.#records.get(id) ?? {}
      if (timer !== undefined || this.#rejectsCallsOf(version, subject.version)) return false
      const window = windows?.[this.kind]
      const isOutdated = window !== undefined && this.#result.at - window.last.at > OUTDATED_MS
      if (!isOutdated && !isStreakWorse(own, window && this.#withRepeats({ id, version }, window)))
        return false
      if (this.kind === 'error') return true
      // A peer with a reduced share has too few calls to show how often users leave. One that holds long polls must have answered one.
      return reduction === undefined && (pending === 0 || this.hasServed({ id, version }, own.streakStart))
    })
  }

  hasServed({ id, version }: Subject, since: Moment): boolean {
    const { calls, failures } = this.#tally(version, since, (other) => other === id)
    return calls > failures
  }

  /** Whether any matching instance has served a call since the result with this order. */
  hasAnyServed(order: number): boolean {
    return this.#matches.versions.some((version) => {
      const { calls, failures } = this.#tally(version, { order }, (id) => this.#matches.ids.has(id))
      return calls > failures
    })
  }

  /** What the calls to each peer have shown since a moment. */
  since(moment: Moment): PeerCalls[] {
    return this.#sample().map(({ id, version }) => ({
      ...this.#tally(version, moment, (other) => other === id),
      version,
    }))
  }

  /** The instances of other versions whose calls this version answers only with 4xx. */
  rejectedBy(version: string): Instance[] {
    return [...this.#matches.byVersion].flatMap(([other, instances]) =>
      other !== version && this.#rejectsCallsOf(version, other) ? instances : [],
    )
  }

  #rejectsCallsOf(peerVersion: string, version: string): boolean {
    const own = this.#calls.get(version)
    return own !== undefined && this.#calls.get(peerVersion)?.rejectsCallsOf(own, this.#result) === true
  }

  /** The repeated failures of a hash key are no reason to avoid an instance. But they do show that it is no better than another. */
  #withRepeats({ id, version }: Subject, window: FailureWindow): FailureWindow {
    if (this.#result.key === undefined) return window
    const { calls, failures } = this.#tally(version, window.first, (other) => other === id)
    return { ...window, calls, failures }
  }

  #sample(): Instance[] {
    const { instance, order } = this.#result
    const step = Math.ceil(this.instances.length / SAMPLED_PEERS)
    return this.instances.filter((peer, at) => (at + order) % step === 0 && peer.id !== instance)
  }

  #tally(version: string, from: Pick<Moment, 'order'>, counts: (instance: string) => boolean): FullTally {
    return this.#calls.get(version)?.tally(this.kind, from, this.#result, counts) ?? NO_CALLS
  }
}
