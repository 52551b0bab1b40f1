import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { Monitor } from '../tracker/monitors/monitor.ts'
import type { Timer } from '../base/time/clock.ts'
import type { PresenceNode } from './node.ts'
import { CANDIDACY_TOPICS } from '../tracker/trust/entry-kinds.ts'

type Local = Pick<PresenceNode, 'tracker' | 'clock'>

const RETRY_MS = 1_000
/** The candidacies of nodes that began to listen together with this one may be on their way for so long. */
const SPREAD_MS = 1_000

/**
 * Chooses one of the presences that listen to an event. Each has an entry, its candidacy, and the oldest candidacy wins. So a node
 * that starts changes nothing, and a candidacy leaves together with the users of its node.
 */
export class Responsibility {
  readonly #local: Local
  /** The topic of the candidacies. The meta of a candidacy is its rank. */
  readonly #topic: string
  #candidacy: { readonly monitor: Monitor; readonly at: number; ref?: number; retry?: Timer } | undefined

  constructor(local: Local, event: keyof typeof CANDIDACY_TOPICS) {
    this.#local = local
    this.#topic = CANDIDACY_TOPICS[event]
  }

  get isMine(): boolean {
    let oldest: Entry<Json> | undefined
    for (const candidacy of this.#candidacies)
      if (oldest === undefined || isOlder(candidacy, oldest)) oldest = candidacy
    return (
      oldest === undefined || (oldest.node === this.#local.tracker.id && oldest.ref === this.#candidacy?.ref)
    )
  }

  /** Whether this node listens, and no other one does. */
  get isLast(): boolean {
    const { tracker, clock } = this.#local
    if (this.#candidacy === undefined || this.#candidacies.some(({ node }) => node !== tracker.id))
      return false
    return (
      clock.now() >= this.#candidacy.at + SPREAD_MS ||
      tracker
        .nodes()
        .slice(1)
        .every(({ status }) => status !== 'up')
    )
  }

  /** Idempotent. */
  candidacy(): void {
    const { tracker, clock } = this.#local
    if (this.#candidacy !== undefined || tracker.closed) return
    this.#candidacy = { monitor: new Monitor(), at: clock.now() }
    const candidacy = this.#candidacy
    // The rank is the wall clock, but above all known ranks. Otherwise a new node whose clock is behind would take
    // over.
    const rank = Math.max(clock.wallNow(), ...this.#candidacies.map((other) => rankOf(other) + 1))
    try {
      candidacy.ref = tracker.track(candidacy.monitor, this.#topic, 'listener', rank)
      tracker.flush()
    } catch {
      // The write was refused, for example by `maxWritesPerSecond`. `presence.on` must not throw for that, so the candidacy
      // is tried again later.
      candidacy.retry = clock.setTimer(() => {
        this.release()
        this.candidacy()
      }, RETRY_MS)
    }
  }

  release(): void {
    const candidacy = this.#candidacy
    if (candidacy === undefined) return
    this.#candidacy = undefined
    candidacy.retry?.cancel()
    candidacy.monitor.close()
    if (!this.#local.tracker.closed) this.#local.tracker.flush()
  }

  get #candidacies(): Entry<Json>[] {
    return this.#local.tracker.list(this.#topic)
  }
}

const rankOf = ({ meta }: Entry<Json>): number => (typeof meta === 'number' ? meta : 0)

const isOlder = (a: Entry<Json>, b: Entry<Json>): boolean =>
  rankOf(a) === rankOf(b) ? a.node < b.node : rankOf(a) < rankOf(b)
