import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { Monitor } from '../tracker/monitors/monitor.ts'
import type { Timer } from '../base/time/clock.ts'
import { internalsOf } from '../tracker/internals.ts'
import type { Tracker } from '../tracker/tracker.ts'
import { CLAIM_TOPICS } from '../tracker/trust/entry-kinds.ts'

const RETRY_MS = 1_000
/** The claims of nodes that began to listen together with this one may be on their way for so long. */
const SPREAD_MS = 1_000

/**
 * Chooses one of the presences that listen to an event. Each has an entry, its claim, and the oldest claim wins. So a node
 * that starts changes nothing, and a claim leaves together with the users of its node.
 */
export class Responsibility {
  readonly #tracker: Tracker
  /** Of the claims. The meta of a claim is its rank. */
  readonly #topic: string
  #claim: { readonly monitor: Monitor; readonly at: number; ref?: number; retry?: Timer } | undefined

  constructor(tracker: Tracker, event: keyof typeof CLAIM_TOPICS) {
    this.#tracker = tracker
    this.#topic = CLAIM_TOPICS[event]
  }

  get isMine(): boolean {
    let oldest: Entry<Json> | undefined
    for (const claim of this.#claims) if (oldest === undefined || isOlder(claim, oldest)) oldest = claim
    return oldest === undefined || (oldest.node === this.#tracker.id && oldest.ref === this.#claim?.ref)
  }

  /** Whether this node listens, and no other one does. */
  get isLast(): boolean {
    const tracker = this.#tracker
    if (this.#claim === undefined || this.#claims.some(({ node }) => node !== tracker.id)) return false
    return (
      internalsOf(tracker).clock.now() >= this.#claim.at + SPREAD_MS ||
      tracker
        .nodes()
        .slice(1)
        .every(({ status }) => status !== 'up')
    )
  }

  /** Idempotent. */
  claim(): void {
    const tracker = this.#tracker
    if (this.#claim !== undefined || tracker.closed) return
    this.#claim = { monitor: new Monitor(), at: internalsOf(tracker).clock.now() }
    const claim = this.#claim
    // The clock of this node may be behind.
    const rank = Math.max(
      internalsOf(tracker).clock.wallNow(),
      ...this.#claims.map((other) => rankOf(other) + 1),
    )
    try {
      claim.ref = tracker.track(claim.monitor, this.#topic, 'listener', rank)
      tracker.flush()
    } catch {
      // The node writes too fast, which must not make `on` throw.
      claim.retry = internalsOf(tracker).clock.setTimer(() => {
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
    if (!this.#tracker.closed) this.#tracker.flush()
  }

  get #claims(): Entry<Json>[] {
    return this.#tracker.list(this.#topic)
  }
}

const rankOf = ({ meta }: Entry<Json>): number => (typeof meta === 'number' ? meta : 0)

const isOlder = (a: Entry<Json>, b: Entry<Json>): boolean =>
  rankOf(a) === rankOf(b) ? a.node < b.node : rankOf(a) < rankOf(b)
