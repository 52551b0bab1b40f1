import { usesKey } from '../../registry/balance/balancer.ts'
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
  readonly lookup: Lookup
  /** Whether it waits for its chosen instance alone. */
  readonly isPinned: boolean
  /** Gets an instance with a free slot. Undefined: the call must choose again. The field is undefined once the wait has ended. */
  wake: ((free: LookupHit | undefined) => void) | undefined
}

type Takers = ReturnType<CallSelector['takers']>

/** Calls that may use the same instances, the oldest first. The first one always waits. */
interface Queue {
  readonly avoided: readonly string[]
  readonly waiters: Denque<Waiter>
}

/** Instances for which calls wait. Different filters often choose the same ones, so their calls share the queues. */
interface Place {
  readonly ids: readonly string[]
  readonly key: string
  readonly queues: Queue[]
}

/** The waiting calls of one selector. */
interface Lookup {
  readonly selector: CallSelector
  /** The instances that it could choose at the last review. */
  takers: Takers
  readonly waiters: Set<Waiter>
  /** By `needOf`. A place without queues is outdated. */
  readonly places: Map<string, Place>
}

/** The need of a call that may use any instance, and the start of each kind. No id of an instance begins with it. */
const ANY = ' '

/** A waiting call moves only between instances of one kind. Otherwise a canary would get a call whenever it has a free slot. */
const kindOf = ({ query }: CallSelector, { service }: LookupHit): string =>
  `${ANY}${service.version} ${query.balance === 'weighted' ? service.weight : ''}`

const fits = (need: string, selector: CallSelector, hit: LookupHit): boolean =>
  need === ANY || need === kindOf(selector, hit)

/**
 * Lets calls wait while their instances are full, so that none waits inside undici. An instance is full from when its pool says that it
 * takes no more requests, until the event `drain`. So a slot is a connection with HTTP/1, and a stream with HTTP/2.
 *
 * There are two rules. A free slot goes to the oldest call that may use it, so a retry does not start again at the back. And when
 * the instances of a lookup change, its calls choose again. Only such a change passes over the lookups.
 */
export class Slots {
  readonly #follow: (onChange: () => void) => () => void
  /** Ids of instances. */
  readonly #full = new Set<string>()
  readonly #lookups = new Map<CallSelector, Lookup>()
  /** By their `key`. */
  readonly #places = new Map<string, Place>()
  /** By the id of each of their instances. */
  readonly #placesAt = new Map<string, Set<Place>>()
  #unfollow: (() => void) | undefined
  #needsReview = false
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
    const [takers, lookup, need] = [selector.takers(), this.#lookups.get(selector), needOf(wish)]
    // A call that needs this very instance must wait. So must one for which an equal call waits already: if another
    // instance had a free slot, that call would have taken it.
    if (!need.startsWith(ANY) || (lookup?.takers === takers && queueIn(lookup.places.get(need), avoided)))
      return undefined
    for (const [id, hit] of takers)
      if (!this.#full.has(id) && !avoided.includes(id) && fits(need, selector, hit)) return hit
    return undefined
  }

  /** Call it after `find` has found nothing. Returns a function that ends the wait. */
  wait(wish: Wish, wake: NonNullable<Waiter['wake']>): () => void {
    const { selector, avoided, order } = wish
    const lookup = this.#lookups.getOrInsertComputed(selector, () => ({
      selector,
      takers: selector.takers(),
      waiters: new Set(),
      places: new Map(),
    }))
    const need = needOf(wish)
    const waiter: Waiter = { order, lookup, isPinned: !need.startsWith(ANY), wake }
    const place = waiter.isPinned ? this.#placeOf([need]) : this.#placeFor(lookup, need)
    const queue = queueIn(place, avoided) ?? { avoided, waiters: new Denque<Waiter>() }
    const { waiters } = queue
    if (waiters.isEmpty()) place.queues.push(queue)
    insert(waiters, waiter)
    lookup.waiters.add(waiter)
    this.#unfollow ??= this.#follow(this.#onChange)
    return () => {
      if (waiter.wake === undefined) return
      waiter.wake = undefined
      while (!waiters.isEmpty() && waiters.peekFront()?.wake === undefined) waiters.shift()
      if (waiters.isEmpty()) place.queues.splice(place.queues.indexOf(queue), 1)
      if (place.queues.length === 0) this.#remove(place)
      lookup.waiters.delete(waiter)
      if (lookup.waiters.size === 0 && this.#lookups.get(selector) === lookup) this.#lookups.delete(selector)
      if (this.#places.size > 0) return
      this.#unfollow?.()
      this.#unfollow = undefined
    }
  }

  #placeFor({ selector, takers, places }: Lookup, need: string): Place {
    const known = places.get(need)
    const current = selector.takers()
    if (known !== undefined && known.queues.length > 0 && current === takers) return known
    const place = this.#placeOf([...current].flatMap(([id, hit]) => (fits(need, selector, hit) ? id : [])))
    places.set(need, place)
    return place
  }

  #placeOf(ids: readonly string[]): Place {
    return this.#places.getOrInsertComputed(ids.join(ANY), (key) => {
      const place: Place = { ids, key, queues: [] }
      for (const id of ids) this.#placesAt.getOrInsertComputed(id, () => new Set()).add(place)
      return place
    })
  }

  #remove(place: Place): void {
    this.#places.delete(place.key)
    for (const id of place.ids) {
      const places = this.#placesAt.get(id)
      if (places?.delete(place) === true && places.size === 0) this.#placesAt.delete(id)
    }
  }

  readonly #onChange = (): void => {
    this.#needsReview = true
    queueMicrotask(() => this.#offer([]))
  }

  /**
   * Gives the free slots of these instances to waiting calls. Each call that it sends can change the lookups: an outlier that
   * has got its trial call takes no further one.
   */
  #offer(ids: readonly string[]): void {
    const left = [...ids, ...this.#review()]
    for (let id; (id = left.pop()) !== undefined;)
      if (!this.#full.has(id) && this.#wakeFirstFor(id)) left.push(id, ...this.#review())
  }

  /**
   * Wakes the oldest call that may use this instance. Returns false if there is none. A call that waited for this one
   * instance chooses again, because its hash key may have moved to another one meanwhile. So does one whose lookup has lost
   * the instance without an event, as when a stale one expires.
   */
  #wakeFirstFor(id: string): boolean {
    let next: Waiter | undefined
    for (const { queues } of this.#placesAt.get(id) ?? []) {
      for (const { avoided, waiters } of queues) {
        const first = waiters.peekFront()
        if (first !== undefined && first.order < (next?.order ?? Infinity) && !avoided.includes(id))
          next = first
      }
    }
    next?.wake?.(next.isPinned ? undefined : next.lookup.selector.takers().get(id))
    return next !== undefined
  }

  /** Lets the calls choose again whose lookups have other instances. Returns the ids of those that may have a slot for one. */
  #review(): Iterable<string> {
    if (!this.#needsReview) return []
    this.#needsReview = false
    const outdated: Waiter[][] = []
    for (const [selector, lookup] of this.#lookups) {
      const before = lookup.takers
      lookup.takers = selector.takers()
      if (areAlike(selector, before, lookup.takers)) continue
      this.#lookups.delete(selector)
      outdated.push([...lookup.waiters])
    }
    if (outdated.length === 0) return []
    this.#isReviewing = true
    for (const waiter of outdated.flat().toSorted((a, b) => a.order - b.order)) waiter.wake?.(undefined)
    this.#isReviewing = false
    return this.#placesAt.keys()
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
function needOf({ selector, chosen, avoided }: Wish): string {
  const [{ balance }, { id }, takers] = [selector.query, chosen.service, selector.takers()]
  if (usesKey(balance) || balance === 'first') return id
  const taker = takers.get(id)
  if (taker !== undefined) return kindOf(selector, taker)
  // The chosen instance is not among those that take any call. Either this call tests an instance with a reduced share,
  // and may use any other one instead. Or it is a retry that has tried all of those, and must wait for its choice in
  // another version or zone.
  return avoided.filter((each) => takers.has(each)).length >= takers.size ? id : ANY
}

const queueIn = (place: Place | undefined, ids: readonly string[]): Queue | undefined =>
  place?.queues.find(
    ({ avoided }) => avoided.length === ids.length && avoided.every((id) => ids.includes(id)),
  )
