import { ChurnMap } from '../base/churn-map.ts'
import { inThisContext } from '../base/context.ts'
import { guarded } from '../base/owned-callbacks.ts'
import { throwUncaught } from '../base/uncaught.ts'
import { canWrite } from '../tracker/monitors/follow.ts'
import type { MonitorState } from '../tracker/monitors/monitor-state.ts'
import type { Interests } from './interests.ts'
import type { PubSubMessage } from './types.ts'

export type Listener = (message: PubSubMessage) => void

/** The pubsub to which subscriptions belong. */
export interface Subscriber {
  /** For each of its subscriptions, the function that ends it. */
  readonly ends: Set<() => void>
  /** Of this node's own messages, it gets the numbers from `ownFirst` to below `ownEnd`. Earlier ones are the backlog of a closing pubsub. */
  ownFirst: number
  /** Infinity until the pubsub closes. From then on it gets only its own backlog, and no message of another node. */
  ownEnd: number
}

interface Entry {
  readonly serial: number
  readonly send: Listener
  readonly owner: Subscriber
}

/** The listeners of each topic. To add or remove one costs O(1). */
export class TopicListeners {
  /** Whether a listener is running. */
  isDelivering = false
  readonly #interests: Interests
  /** In the order in which they were added. */
  readonly #topics = new ChurnMap<string, Set<Entry>>()
  #serial = 0

  constructor(interests: Interests) {
    this.#interests = interests
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  mayWant(bucket: number): boolean {
    return this.#interests.mayWant(bucket)
  }

  /** Returns a function that ends the subscription. */
  add(topic: string, listener: Listener, until: readonly MonitorState[], owner: Subscriber): () => void {
    const { ends } = owner
    const call = guarded(listener, () => end())
    const send = inThisContext((message: PubSubMessage) => {
      if (until.every(canWrite)) call(message)
      else end()
    })
    const entry = { serial: this.#serial++, send, owner }
    const entries = this.#topics.get(topic) ?? new Set<Entry>()
    const end = (): void => {
      if (!ends.delete(end)) return
      for (const monitor of until) monitor.untie(dependent)
      entries.delete(entry)
      if (entries.size > 0) return
      this.#topics.delete(topic)
      this.#interests.remove(topic)
    }
    const dependent = { closed: end }
    for (const monitor of until) monitor.tie(dependent)
    ends.add(end)
    if (entries.size === 0) this.#interests.add(topic)
    this.#topics.set(topic, entries.add(entry))
    return end
  }

  /**
   * Calls the listeners of the topic, and returns whether there was any. A listener that is added during the call begins with the next
   * message. One that is removed is not called any more.
   *
   * @param ownNumber - the number of the message, if this node has published it
   */
  deliver(message: PubSubMessage, ownNumber = Number.MAX_SAFE_INTEGER): boolean {
    let hasListener = false
    const firstNew = this.#serial
    this.isDelivering = true
    for (const { serial, send, owner } of this.#topics.get(message.topic) ?? []) {
      if (serial >= firstNew) break
      if (ownNumber < owner.ownFirst || ownNumber >= owner.ownEnd) continue
      hasListener = true
      try {
        send(message)
      } catch (error) {
        throwUncaught(error)
      }
    }
    this.isDelivering = false
    return hasListener
  }
}
