import { ChurnMap } from '../base/churn-map.ts'
import { inThisContext } from '../base/context.ts'
import { guarded } from '../base/owned-callbacks.ts'
import { throwUncaught } from '../base/uncaught.ts'
import { canWrite } from '../tracker/monitors/follow.ts'
import type { MonitorState } from '../tracker/monitors/monitor-state.ts'
import type { PubSubMessage } from './types.ts'

export type Listener = (message: PubSubMessage) => void

/** The listeners of each topic. To add or remove one costs O(1). */
export class Subscriptions {
  /** Whether a listener is running. */
  isDelivering = false
  /** Each listener with its serial number, in the order in which they were added. */
  readonly #topics = new ChurnMap<string, Map<Listener, number>>()
  #serial = 0

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  /** Returns a function that ends the subscription. `ends` has that function for as long as it lasts. */
  add(topic: string, listener: Listener, until: readonly MonitorState[], ends: Set<() => void>): () => void {
    const call = guarded(listener, () => end())
    const send = inThisContext((message: PubSubMessage) => {
      if (until.every(canWrite)) call(message)
      else end()
    })
    const listeners = this.#topics.get(topic) ?? new Map<Listener, number>()
    const end = (): void => {
      if (!ends.delete(end)) return
      for (const monitor of until) monitor.untie(dependent)
      listeners.delete(send)
      if (listeners.size === 0) this.#topics.delete(topic)
    }
    const dependent = { closed: end }
    for (const monitor of until) monitor.tie(dependent)
    ends.add(end)
    this.#topics.set(topic, listeners.set(send, this.#serial++))
    return end
  }

  /** A listener that is added meanwhile gets the next message. One that is removed gets no more. */
  deliver(message: PubSubMessage): void {
    const firstNew = this.#serial
    this.isDelivering = true
    for (const [send, serial] of this.#topics.get(message.topic) ?? []) {
      if (serial >= firstNew) break
      try {
        send(message)
      } catch (error) {
        throwUncaught(error)
      }
    }
    this.isDelivering = false
  }
}
