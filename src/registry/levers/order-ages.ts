import type { NodeId } from '../../core/frame.ts'
import type { Clock } from '../../tracker/ports.ts'
import type { Views } from '../../tracker/views/views.ts'

/**
 * A write that seems older or younger than this is in doubt, ms. An honest one can be 5 s old when it is replaced, and its
 * author can be silent for 30 s before it is down.
 */
const MAX_AGE_MS = 60_000
/** How long this node waits for the clock of an administrator, ms. The next write of the order asks again. */
const ASK_MS = 4_000

/**
 * Tells a recent write of an order from an old one that a member sends again (L6). The wall clocks of two nodes may differ by
 * any amount. So in doubt it asks the author for its time. That answer is signed for this request, so it cannot be an old one.
 */
export class OrderAges {
  readonly #clock: Clock
  readonly #views: Pick<Views, 'clockOffsetOf'>
  /** How far the wall clock of an administrator is ahead, ms. Only for those that were asked. */
  readonly #offsets = new Map<NodeId, number>()
  readonly #asking = new Set<NodeId>()

  constructor(clock: Clock, views: Pick<Views, 'clockOffsetOf'>) {
    this.#clock = clock
    this.#views = views
  }

  /** Whether the write is recent, and the time that it gave the order is not over. */
  isRecent(
    author: NodeId,
    { writtenAt, leftMs }: { readonly writtenAt: number; readonly leftMs: number },
  ): boolean {
    const ageMs = this.#clock.wallNow() + (this.#offsets.get(author) ?? 0) - writtenAt
    return Math.abs(ageMs) <= MAX_AGE_MS && ageMs < leftMs
  }

  /** Asks an author for its time, and calls `then` also without an answer. Does nothing while it is already being asked. */
  ask(author: NodeId, then: () => void): void {
    if (this.#asking.has(author)) return
    this.#asking.add(author)
    void this.#views.clockOffsetOf(author, ASK_MS).then((offsetMs) => {
      this.#asking.delete(author)
      if (offsetMs !== undefined) this.#offsets.set(author, offsetMs)
      then()
    })
  }

  forget(author: NodeId): void {
    this.#offsets.delete(author)
  }
}
