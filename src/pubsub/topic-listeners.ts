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
  /** The function that ends each of them. */
  readonly ends: Set<() => void>
  /** The numbers of this node's messages that they get. Those before are the backlog of a pubsub that closes. */
  ownFirst: number
  /** Finite while it closes. They then get no message of another node. */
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
   * A listener that is added meanwhile gets the next message. One that is removed gets no more. Returns whether there was one.
   *
   * @param ownNumber - its number, if it is a message of this node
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
