import Denque from 'denque'
import { queueMicrotask } from '../../base/timers.ts'
import type { LookupHit } from '../../registry/api/lookups.ts'
import type { CallSelector } from '../../registry/lookup/selector.ts'

/** What a call asks for. */
export interface Wish {
  readonly selector: CallSelector
  /** The choice of its balancer. */
  readonly chosen: LookupHit
  /** The ids of the instances at which it has failed, unless it has to return to one of them. */
  readonly avoided: readonly string[]
  /** Is lower for a call that was made earlier. It stays the same in all attempts. */
  readonly order: number
}

interface Waiter extends Pick<Wish, 'order'> {
  /** Gets an instance with a free slot. Undefined: the call must choose again. The field is undefined once the wait has ended. */
  wake: ((free: LookupHit | undefined) => void) | undefined
}

type Takers = ReturnType<CallSelector['takers']>

/** Calls that may use the same instances, the oldest first. The first one always waits. */
interface Queue {
  readonly avoided: readonly string[]
  readonly waiters: Denque<Waiter>
}

/** The waiting calls of one lookup. */
interface Group {
  /** The instances that the lookup could choose at the last review. */
  takers: Takers
  /** By `placeOf`. */
  readonly queues: Map<string, Queue[]>
}

/** The place of a call that may use any instance, and the start of each kind. No id of an instance begins with it. */
const ANY = ' '

/** A waiting call moves only between instances of one kind. Otherwise a canary would get a call whenever it has a free slot. */
const kindOf = ({ query }: CallSelector, { service }: LookupHit): string =>
  `${ANY}${service.version} ${query.balance === 'weighted' ? service.weight : ''}`

/**
 * Lets calls wait while their instances are full, so that none waits inside undici. An instance is full from when its pool says that it
 * takes no more requests, until the event `drain`. So a slot is a connection with HTTP/1, and a stream with HTTP/2.
 *
 * There are two rules. A free slot goes to the oldest call that may use it, so a retry does not start again at the back. And when
 * the instances of a lookup change, its calls choose again. Only that passes over a queue.
 */
export class Slots {
  readonly #follow: (onChange: () => void) => () => void
  /** Ids of instances. */
  readonly #full = new Set<string>()
  readonly #groups = new Map<CallSelector, Group>()
  #unfollow: (() => void) | undefined
  /**
   * True while waiting calls choose again. Each must queue even if its new choice has a free slot, because an older
   * call may want that slot.
   */
  #isReviewing = false

  /** @param follow - reports when lookups may choose other instances. Returns a function that ends this. */
  constructor(follow: (onChange: () => void) => () => void) {
    this.#follow = follow
  }

  filled(id: string): void {
    this.#full.add(id)
  }

  freed(id: string): void {
    this.#full.delete(id)
    this.#offer([id])
  }

  /** The chosen instance, or else another one that the call may use. Undefined: it has to wait. */
  find(wish: Wish): LookupHit | undefined {
    const { selector, chosen, avoided } = wish
    if (this.#isReviewing) return undefined
    if (!this.#full.has(chosen.service.id)) return chosen
    const [takers, group] = [selector.takers(), this.#groups.get(selector)]
    const place = placeOf(wish)
    // A call that needs this very instance must wait. So must one for which an equal call waits already: if another
    // instance had a free slot, that call would have taken it.
    if (!place.startsWith(ANY) || (group?.takers === takers && queueIn(group.queues.get(place), avoided)))
      return undefined
    for (const [id, hit] of takers)
      if (!this.#full.has(id) && !avoided.includes(id) && (place === ANY || place === kindOf(selector, hit)))
        return hit
    return undefined
  }

  /** Call it after `find` has found nothing. Returns a function that ends the wait. */
  wait(wish: Wish, wake: NonNullable<Waiter['wake']>): () => void {
    const { selector, avoided, order } = wish
    const waiter: Waiter = { order, wake }
    const place = placeOf(wish)
    const group = this.#groups.get(selector) ?? {
      takers: selector.takers(),
      queues: new Map<string, Queue[]>(),
    }
    const queues = group.queues.getOrInsert(place, [])
    const queue = queueIn(queues, avoided) ?? { avoided, waiters: new Denque<Waiter>() }
    const { waiters } = queue
    if (waiters.isEmpty()) queues.push(queue)
    insert(waiters, waiter)
    this.#groups.set(selector, group)
    this.#unfollow ??= this.#follow(() => queueMicrotask(() => this.#offer([])))
    return () => {
      if (waiter.wake === undefined) return
      waiter.wake = undefined
      while (!waiters.isEmpty() && waiters.peekFront()?.wake === undefined) waiters.shift()
      if (waiters.isEmpty()) queues.splice(queues.indexOf(queue), 1)
      if (queues.length === 0) group.queues.delete(place)
      if (group.queues.size === 0 && this.#groups.get(selector) === group) this.#groups.delete(selector)
      if (this.#groups.size > 0) return
      this.#unfollow?.()
      this.#unfollow = undefined
    }
  }

  /**
   * Gives the free slots of these instances to waiting calls. It reviews the lookups after each call that it sends,
   * because that can change them: an outlier that has got its trial call takes no further one.
   */
  #offer(ids: readonly string[]): void {
    const left = [...ids, ...this.#review()]
    for (let id; (id = left.pop()) !== undefined;)
      if (!this.#full.has(id) && this.#wakeFirstFor(id)) left.push(id, ...this.#review())
  }

  /**
   * Wakes the oldest call that may use this instance. Returns false if there is none. A call that waited for this one
   * instance chooses again, because its hash key may have moved to another one meanwhile.
   */
  #wakeFirstFor(id: string): boolean {
    let next: Waiter | undefined
    let free: LookupHit | undefined
    for (const [selector, { queues }] of this.#groups) {
      const hit = selector.takers().get(id)
      for (const place of hit === undefined ? [id] : [id, kindOf(selector, hit), ANY]) {
        for (const { avoided, waiters } of queues.get(place) ?? []) {
          const first = waiters.peekFront()
          if (first !== undefined && first.order < (next?.order ?? Infinity) && !avoided.includes(id))
            [next, free] = [first, place === id ? undefined : hit]
        }
      }
    }
    next?.wake?.(free)
    return next !== undefined
  }

  /** Lets the calls choose again whose lookups have other instances. Returns the ids of those that may have a slot for one. */
  #review(): Iterable<string> {
    const outdated: Waiter[][] = []
    for (const [selector, group] of this.#groups) {
      const before = group.takers
      group.takers = selector.takers()
      if (areAlike(selector, before, group.takers)) continue
      this.#groups.delete(selector)
      for (const { waiters } of [...group.queues.values()].flat()) outdated.push(waiters.toArray())
    }
    if (outdated.length === 0) return []
    this.#isReviewing = true
    for (const waiter of outdated.flat().toSorted((a, b) => a.order - b.order)) waiter.wake?.(undefined)
    this.#isReviewing = false
    const places = [...this.#groups.values()].flatMap(({ takers, queues }) => [
      ...takers.keys(),
      ...queues.keys(),
    ])
    return new Set(places.filter((place) => !place.startsWith(ANY)))
  }
}

/** Cheap near both ends. A new call belongs at the back, and one that has waited before near the front. */
function insert(waiters: Denque<Waiter>, waiter: Waiter): void {
  let [from, to] = [0, waiters.length]
  while (from < to) {
    const middle = (from + to) >>> 1
    if ((waiters.peekAt(middle)?.order ?? 0) < waiter.order) from = middle + 1
    else to = middle
  }
  if (from === waiters.length) waiters.push(waiter)
  else waiters.splice(from, 0, waiter)
}

const areAlike = (selector: CallSelector, a: Takers, b: Takers): boolean =>
  a === b ||
  (a.size === b.size &&
    [...a].every(([id, hit]) => b.has(id) && kindOf(selector, b.get(id) ?? hit) === kindOf(selector, hit)))

/** What a call waits for: the id of one instance, a kind of instances, or `ANY`. */
function placeOf({ selector, chosen, avoided }: Wish): string {
  const [{ balance }, { id }, takers] = [selector.query, chosen.service, selector.takers()]
  if (balance === 'hash' || balance === 'first') return id
  const taker = takers.get(id)
  if (taker !== undefined) return kindOf(selector, taker)
  // The chosen instance is not among those that take any call. Either this call tests an instance with a reduced share,
  // and may use any other one instead. Or it is a retry that has tried all of those, and must wait for its choice in
  // another version or zone.
  return avoided.filter((each) => takers.has(each)).length >= takers.size ? id : ANY
}

const queueIn = (queues: readonly Queue[] | undefined, ids: readonly string[]): Queue | undefined =>
  queues?.find(({ avoided }) => avoided.length === ids.length && avoided.every((id) => ids.includes(id)))
