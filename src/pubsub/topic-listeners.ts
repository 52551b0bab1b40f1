import { ChurnMap } from '../base/churn-map.ts'
import { inThisContext } from '../base/context.ts'
import { guarded } from '../base/owned-callbacks.ts'
import { throwUncaught } from '../base/uncaught.ts'
import type { NodeId } from '../core/frame.ts'
import { canWrite } from '../tracker/monitors/follow.ts'
import type { MonitorState } from '../tracker/monitors/monitor-state.ts'
import type { PubSubMessage } from './types.ts'

export type Listener = (message: PubSubMessage) => void

/** The pubsub to which subscriptions belong. */
export interface Subscriber {
  /** The function that ends each of them. */
  readonly ends: Set<() => void>
  /** While it closes, they get only the last messages of this node, whose id this is. */
  onlyOf: NodeId | undefined
}

/** The listeners of each topic. To add or remove one costs O(1). */
export class TopicListeners {
  /** Whether a listener is running. */
  isDelivering = false
  /** Each listener with its serial number, in the order in which they were added. */
  readonly #topics = new ChurnMap<string, Map<Listener, number>>()
  #serial = 0

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  /** Returns a function that ends the subscription. */
  add(topic: string, listener: Listener, until: readonly MonitorState[], owner: Subscriber): () => void {
    const { ends } = owner
    const call = guarded(listener, () => end())
    const send = inThisContext((message: PubSubMessage) => {
      if (owner.onlyOf !== undefined && owner.onlyOf !== message.node) return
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
