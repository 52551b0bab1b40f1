import Denque from 'denque'
import { queueMicrotask } from '../base/timers.ts'
import type { LookupHit } from '../registry/api/lookups.ts'
import type { CallSelector } from '../registry/lookup/selector.ts'

/** What a call asks for. */
export interface Wish {
  readonly selector: CallSelector
  /** The choice of its balancer. */
  readonly chosen: LookupHit
  /** The ids of the instances at which it has failed, unless it has to return to one of them. */
  readonly avoided: readonly string[]
}

interface Waiter extends Wish {
  /** The lowest goes first. */
  readonly order: number
  /** Gets an instance with a free slot. Undefined: the call must choose again. The field is undefined once the wait has ended. */
  wake: ((free: LookupHit | undefined) => void) | undefined
}

type Takers = ReturnType<CallSelector['takers']>

interface Queue {
  /** Retries first, and then the other calls in the order of their arrival. */
  readonly waiters: Denque<Waiter>
  /** The instances that its lookup could choose when they were last searched for a free slot. */
  takers: Takers
}

/**
 * Lets calls wait while their instances are full, so that none waits inside undici. An instance is full from when its pool says that it
 * takes no more requests, until the event `drain`. So a slot is a connection with HTTP/1, and a stream with HTTP/2.
 *
 * Calls with the same lookup share a queue, and the first takes the next free slot of any instance that the lookup can choose. A call
 * that can use only one instance waits in a queue for that one. The cost of a call does not depend on the length of a queue.
 */
export class Slots {
  readonly #follow: (onChange: () => void) => () => void
  /** Ids of instances. */
  readonly #full = new Set<string>()
  readonly #shared = new Map<CallSelector, Queue>()
  /** By the id of the instance. */
  readonly #pinned = new Map<string, Queue>()
  #unfollow: (() => void) | undefined
  #arrivals = 0

  /** @param follow - reports when lookups may choose other instances. Returns a function that ends this. */
  constructor(follow: (onChange: () => void) => () => void) {
    this.#follow = follow
  }

  filled(id: string): void {
    this.#full.add(id)
  }

  freed(id: string): void {
    this.#full.delete(id)
    this.#offer(id)
    for (const [selector, queue] of this.#shared) this.#review(selector, queue)
  }

  /** The chosen instance, or else another one that the call may use. Undefined if all are full. */
  find(wish: Wish): LookupHit | undefined {
    const { selector, chosen, avoided } = wish
    if (!this.#full.has(chosen.service.id)) return chosen
    const takers = selector.takers()
    // An earlier call would have taken a free slot, unless it is a retry.
    const queue = this.#shared.get(selector)
    const last = queue?.takers === takers ? queue.waiters.peekBack() : undefined
    if (isPinned(wish) || (last?.wake !== undefined && last.avoided.length === 0)) return undefined
    for (const [id, hit] of takers) if (!this.#full.has(id) && !avoided.includes(id)) return hit
    return undefined
  }

  /** Call it after `find` has found nothing. Returns a function that ends the wait. */
  wait(wish: Wish, wake: NonNullable<Waiter['wake']>): () => void {
    const { selector, chosen, avoided } = wish
    const isRetry = avoided.length > 0
    const waiter: Waiter = { selector, chosen, avoided, order: isRetry ? 0 : ++this.#arrivals, wake }
    const [queues, key]: readonly [Map<unknown, Queue>, unknown] = isPinned(wish)
      ? [this.#pinned, chosen.service.id]
      : [this.#shared, selector]
    const queue = queues.get(key) ?? { waiters: new Denque(), takers: selector.takers() }
    queues.set(key, queue)
    queue.waiters[isRetry ? 'unshift' : 'push'](waiter)
    this.#unfollow ??= this.#follow(() => queueMicrotask(() => this.#reviewAll()))
    return () => {
      waiter.wake = undefined
      while (!queue.waiters.isEmpty() && queue.waiters.peekFront()?.wake === undefined) queue.waiters.shift()
      if (queue.waiters.isEmpty() && queues.get(key) === queue) queues.delete(key)
      if (this.#shared.size + this.#pinned.size > 0) return
      this.#unfollow?.()
      this.#unfollow = undefined
    }
  }

  /** Gives the free slots of an instance to the calls that have waited longest for it. Each one ends its wait when it is woken. */
  #offer(id: string): void {
    while (!this.#full.has(id)) {
      let next = this.#pinned.get(id)?.waiters.peekFront()
      let free: LookupHit | undefined
      for (const [selector, { waiters }] of this.#shared) {
        const hit = selector.takers().get(id)
        const first = hit && firstFor(id, waiters)
        if (first !== undefined && first.order < (next?.order ?? Infinity)) [next, free] = [first, hit]
      }
      if (next === undefined) return
      next.wake?.(free)
    }
  }

  #review(selector: CallSelector, queue: Queue): void {
    const takers = selector.takers()
    if (takers === queue.takers) return
    queue.takers = takers
    // A retry may have only instances left that it has tried.
    chooseAgain(queue, ({ avoided }) => takers.size === 0 || avoided.length > 0)
    for (const id of takers.keys()) this.#offer(id)
  }

  #reviewAll(): void {
    for (const [selector, queue] of [...this.#shared]) this.#review(selector, queue)
    for (const [id, queue] of [...this.#pinned]) {
      const takers = queue.waiters.peekFront()?.selector.takers() ?? queue.takers
      if (takers === queue.takers) continue
      queue.takers = takers
      chooseAgain(queue, ({ avoided }) => !takers.has(id) || avoided.length > 0)
    }
  }
}

/** A retry is pinned if it has had to go to another version or zone. */
function isPinned({ selector, avoided }: Wish): boolean {
  const { balance } = selector.query
  const takers = selector.takers()
  return (
    balance === 'hash' || balance === 'first' || avoided.filter((id) => takers.has(id)).length >= takers.size
  )
}

function firstFor(id: string, waiters: Denque<Waiter>): Waiter | undefined {
  for (let at = 0; ; at++) {
    const waiter = waiters.peekAt(at)
    if (waiter === undefined || (waiter.wake !== undefined && !waiter.avoided.includes(id))) return waiter
  }
}

/** Wakes the calls at the front of a queue for which this holds. */
function chooseAgain({ waiters }: Queue, holds: (waiter: Waiter) => boolean): void {
  const woken: Waiter[] = []
  for (let waiter; (waiter = waiters.peekAt(woken.length)) !== undefined && holds(waiter);) woken.push(waiter)
  for (const { wake } of woken) wake?.(undefined)
}
