/** The shared gain is moved to the seats from here on, so that sums stay exact. */
const MAX_SHARED = 2 ** 50

/** One instance in the weighted turns. */
export interface Seat {
  readonly of: WeightClass
  /** Rises with its index. The lower one wins a tie. */
  rank: number
  /** Its gain, without what its class shares. */
  own: number
  /** Its index in the heap of its class. */
  place: number
}

export const gainOf = ({ own, of }: Seat): number => own + of.shared

export function isAhead(a: Seat, b: Seat): boolean {
  const lead = gainOf(a) - gainOf(b)
  return lead > 0 || (lead === 0 && a.rank < b.rank)
}

/** The seats of one weight, as a heap. All gain the same in a turn, so their order changes only when one pays. */
export class WeightClass {
  readonly weight: number
  shared = 0
  readonly #heap: Seat[] = []

  constructor(weight: number) {
    this.weight = weight
  }

  get leader(): Seat | undefined {
    return this.#heap[0]
  }

  /** Each seat gains the weight. */
  gain(): void {
    this.shared += this.weight
    if (this.shared < MAX_SHARED) return
    for (const seat of this.#heap) seat.own += this.shared
    this.shared = 0
  }

  add(gain: number, rank: number): Seat {
    const seat = { of: this, rank, own: gain - this.shared, place: this.#heap.length }
    this.#heap.push(seat)
    this.#rise(seat)
    return seat
  }

  remove(seat: Seat): void {
    const last = this.#heap.at(-1) ?? seat
    this.#swap(seat, last)
    this.#heap.pop()
    if (last === seat) return
    this.#rise(last)
    this.sink(last)
  }

  changeGains(change: (gain: number) => number): void {
    for (const seat of this.#heap) seat.own = change(gainOf(seat))
    this.shared = 0
    for (let place = this.#heap.length >> 1; place-- > 0;) this.sink(this.#heap[place] as Seat)
  }

  /** Call it when the gain of a seat has fallen. */
  sink(seat: Seat): void {
    const heap = this.#heap
    for (let at = 2 * seat.place + 1; at < heap.length; at = 2 * at + 1) {
      if (at + 1 < heap.length && isAhead(heap[at + 1] as Seat, heap[at] as Seat)) at++
      if (!isAhead(heap[at] as Seat, seat)) return
      this.#swap(seat, heap[at] as Seat)
    }
  }

  #rise(seat: Seat): void {
    while (seat.place > 0) {
      const parent = this.#heap[(seat.place - 1) >> 1] as Seat
      if (!isAhead(seat, parent)) return
      this.#swap(seat, parent)
    }
  }

  #swap(a: Seat, b: Seat): void {
    const { place } = a
    this.#heap[(a.place = b.place)] = a
    this.#heap[(b.place = place)] = b
  }
}
