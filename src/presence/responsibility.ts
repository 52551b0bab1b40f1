import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { Monitor } from '../tracker/monitors/monitor.ts'
import type { Timer } from '../base/time/clock.ts'
import type { PresenceNode } from './node.ts'
import { CLAIM_TOPICS } from '../tracker/trust/entry-kinds.ts'

type Local = Pick<PresenceNode, 'tracker' | 'clock'>

const RETRY_MS = 1_000
/** The claims of nodes that began to listen together with this one may be on their way for so long. */
const SPREAD_MS = 1_000

/**
 * Chooses one of the presences that listen to an event. Each has an entry, its claim, and the oldest claim wins. So a node
 * that starts changes nothing, and a claim leaves together with the users of its node.
 */
export class Responsibility {
  readonly #local: Local
  /** The topic of the claims. The meta of a claim is its rank. */
  readonly #topic: string
  #claim: { readonly monitor: Monitor; readonly at: number; ref?: number; retry?: Timer } | undefined

  constructor(local: Local, event: keyof typeof CLAIM_TOPICS) {
    this.#local = local
    this.#topic = CLAIM_TOPICS[event]
  }

  get isMine(): boolean {
    let oldest: Entry<Json> | undefined
    for (const claim of this.#claims) if (oldest === undefined || isOlder(claim, oldest)) oldest = claim
    return oldest === undefined || (oldest.node === this.#local.tracker.id && oldest.ref === this.#claim?.ref)
  }

  /** Whether this node listens, and no other one does. */
  get isLast(): boolean {
    const { tracker, clock } = this.#local
    if (this.#claim === undefined || this.#claims.some(({ node }) => node !== tracker.id)) return false
    return (
      clock.now() >= this.#claim.at + SPREAD_MS ||
      tracker
        .nodes()
        .slice(1)
        .every(({ status }) => status !== 'up')
    )
  }

  /** Idempotent. */
  claim(): void {
    const { tracker, clock } = this.#local
    if (this.#claim !== undefined || tracker.closed) return
    this.#claim = { monitor: new Monitor(), at: clock.now() }
    const claim = this.#claim
    // The rank is the wall clock, but above all known ranks. Otherwise a new node whose clock is behind would take
    // over.
    const rank = Math.max(clock.wallNow(), ...this.#claims.map((other) => rankOf(other) + 1))
    try {
      claim.ref = tracker.track(claim.monitor, this.#topic, 'listener', rank)
      tracker.flush()
    } catch {
      // The write was refused, for example by `maxWritesPerSecond`. `presence.on` must not throw for that, so the claim
      // is tried again later.
      claim.retry = clock.setTimer(() => {
        this.release()
        this.claim()
      }, RETRY_MS)
    }
  }

  release(): void {
    const claim = this.#claim
    if (claim === undefined) return
    this.#claim = undefined
    claim.retry?.cancel()
    claim.monitor.close()
    if (!this.#local.tracker.closed) this.#local.tracker.flush()
  }

  get #claims(): Entry<Json>[] {
    return this.#local.tracker.list(this.#topic)
  }
}

const rankOf = ({ meta }: Entry<Json>): number => (typeof meta === 'number' ? meta : 0)

const isOlder = (a: Entry<Json>, b: Entry<Json>): boolean =>
  rankOf(a) === rankOf(b) ? a.node < b.node : rankOf(a) < rankOf(b)
