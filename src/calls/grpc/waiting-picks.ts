import type { ServicePick } from '../../registry/api/lookups.ts'

type Key = string | undefined

/**
 * The choices of calls that wait for a connection. gRPC picks again for each waiting call after every change. A new lookup
 * each time would move all calls to the instance that connects first.
 *
 * A picker cannot tell calls apart, but calls with the same key can use each other's choice.
 */
export class WaitingPicks {
  #waiting = new Map<Key, ServicePick[]>()
  #offered = new Map<Key, ServicePick[]>()

  hold(key: Key, pick: ServicePick): void {
    this.#waiting.getOrInsert(key, []).push(pick)
  }

  /** Undefined outside of `offer`. */
  take(key: Key): ServicePick | undefined {
    return this.#offered.get(key)?.pop()
  }

  /** Releases the choices that `pickAgain` does not take, because their calls have ended. */
  offer(pickAgain?: () => void): void {
    const offered = this.#waiting
    this.#waiting = new Map()
    this.#offered = offered
    // The oldest call picks first.
    for (const picks of offered.values()) picks.reverse()
    pickAgain?.()
    for (const picks of offered.values()) for (const pick of picks) pick.release()
    offered.clear()
  }
}
