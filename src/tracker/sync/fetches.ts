import type { NodeId } from '../../core/frame.ts'
import type { OfferedHead, Want } from '../../wire/sync-message.ts'
import type { Clock } from '../ports.ts'
import type { TimedChannel } from './timed-channel.ts'

/** A sync without progress for this long is stalled, ms. Other syncs may then fetch the same owners. */
export const STALLED_AFTER_MS = 500

interface Fetch {
  readonly channel: TimedChannel
  readonly incarnation: number
  readonly version: number
}

/** Which sync fetches which owner, so that no owner is fetched from two peers at the same time. */
export class Fetches {
  readonly #clock: Clock
  readonly #isOverdue: (owner: NodeId) => boolean
  readonly #fetches = new Map<NodeId, Fetch>()

  /** @param isOverdue - whether writes of the owner are missing for so long that every sync must fetch them */
  constructor(clock: Clock, isOverdue: (owner: NodeId) => boolean) {
    this.#clock = clock
    this.#isOverdue = isOverdue
  }

  /**
   * Assigns owners to the sync on `channel`.
   *
   * @param heads - heads that the peer offers
   * @returns the wants without the owners that another sync fetches already, at the same or a later version
   */
  claim(channel: TimedChannel, wants: readonly Want[], heads: readonly OfferedHead[]): Want[] {
    const offers = new Map(heads.map(({ owner, head }) => [owner, head]))
    return wants.filter(({ owner }) => {
      const { incarnation, version } = offers.get(owner) ?? { incarnation: 0, version: 0 }
      const other = this.#fetches.get(owner)
      const isMoving =
        other !== undefined && this.#clock.now() - other.channel.lastProgressAt < STALLED_AFTER_MS
      const isSame = other?.incarnation === incarnation && other.version >= version
      if (isMoving && isSame && !this.#isOverdue(owner)) return false
      this.#fetches.set(owner, { channel, incarnation, version })
      return true
    })
  }

  get isEmpty(): boolean {
    return this.#fetches.size === 0
  }

  /** The frame of the owner has arrived. */
  delete(owner: NodeId): void {
    this.#fetches.delete(owner)
  }

  /** Whether the sync on this channel still waits for a frame. */
  hasAny(channel: TimedChannel): boolean {
    return [...this.#fetches.values()].some((fetch) => fetch.channel === channel)
  }

  /** The sync on this channel has ended. */
  release(channel: TimedChannel): void {
    for (const [owner, fetch] of this.#fetches) if (fetch.channel === channel) this.#fetches.delete(owner)
  }
}
