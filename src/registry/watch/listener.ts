import { queueMicrotask } from '../../base/timers.ts'
import { throwUncaught } from '../../base/uncaught.ts'
import { Subscription } from './subscription.ts'
import type { SubscriptionParts } from './subscription.ts'
import type { Snapshot } from '../api/watches.ts'

/** Calls a listener with the snapshots of a watch. */
export class WatchListener extends Subscription {
  readonly #listener: (snapshot: Snapshot) => void
  #last: Snapshot | undefined

  constructor(parts: SubscriptionParts, listener: (snapshot: Snapshot) => void) {
    super(parts)
    this.#listener = listener
  }

  override enter(closed: boolean): void {
    super.enter(closed)
    this.await()
    // Not synchronously: the caller does not have the function that stops it yet.
    queueMicrotask(() => {
      if (this.isWatching) this.wake()
      this.await()
    })
  }

  stop(): void {
    this.#last = undefined
    this.leave()
  }

  wake(): boolean {
    this.#call(this.take())
    return true
  }

  protected end(last: Snapshot | undefined): void {
    this.#last = last
    // Not synchronously: the listener itself may have closed the registry.
    queueMicrotask(() => this.#call(this.#last))
  }

  protected fail(): void {
    // The code that aborted the signal knows.
  }

  #call(snapshot: Snapshot | undefined): void {
    if (snapshot === undefined) return
    try {
      this.#listener(snapshot)
    } catch (error) {
      throwUncaught(error)
    }
  }
}
