import type { Timer } from '../base/time/clock.ts'

/** The simulated process that a timer belongs to. */
export interface TimerOwner {
  readonly killed: boolean
  /** Virtual ms at which its stall ends. In the past if it is not stalled. */
  readonly stalledUntil: number
}

/** A pending callback. It is also its own handle, because a run creates very many timers. */
export class VirtualTimer implements Timer {
  /** Virtual ms at which it runs. A stall of its owner postpones it. */
  due: number
  /** The original `due`. It orders timers that a stall has postponed to the same time. */
  readonly setFor: number
  /** Increases with every new timer. */
  readonly order: number
  readonly owner: TimerOwner | undefined
  /** Undefined: cancelled. */
  callback: (() => void) | undefined

  constructor(due: number, order: number, callback: () => void, owner: TimerOwner | undefined) {
    this.due = due
    this.setFor = due
    this.order = order
    this.callback = callback
    this.owner = owner
  }

  cancel(): void {
    this.callback = undefined
  }
}

/** Orders two timers that are due at the same time. */
const isBefore = (a: VirtualTimer, b: VirtualTimer): boolean =>
  a.setFor !== b.setFor ? a.setFor < b.setFor : a.order < b.order

/** A binary heap of timers, ordered by `due`, then `setFor`, then `order`. */
export class TimerHeap {
  readonly #timers: VirtualTimer[] = []
  /** The `due` of each timer. The timers are spread over the memory, so reading it from them would miss the CPU cache. */
  readonly #dues: number[] = []

  peek(): VirtualTimer | undefined {
    return this.#timers[0]
  }

  push(timer: VirtualTimer): void {
    this.#rise(this.#timers.length, timer, timer.due)
  }

  /** Removes the first timer. */
  pop(): void {
    const last = this.#timers.pop()
    const due = this.#dues.pop() as number
    const { length } = this.#timers
    if (last === undefined || length === 0) return
    // The gap sinks to the bottom, because the last timer nearly always belongs there.
    let index = 0
    for (let below = 1; below < length; below = 2 * index + 1) {
      const right = below + 1
      if (
        right < length &&
        this.#precedes(this.#timers[right] as VirtualTimer, this.#dues[right] as number, below)
      )
        below = right
      this.#move(below, index)
      index = below
    }
    this.#rise(index, last, due)
  }

  /** Puts a timer into the gap at this index, or above it. */
  #rise(gap: number, timer: VirtualTimer, due: number): void {
    let index = gap
    while (index > 0) {
      const above = (index - 1) >> 1
      if (!this.#precedes(timer, due, above)) break
      this.#move(above, index)
      index = above
    }
    this.#timers[index] = timer
    this.#dues[index] = due
  }

  #precedes(timer: VirtualTimer, due: number, index: number): boolean {
    const other = this.#dues[index] as number
    return due !== other ? due < other : isBefore(timer, this.#timers[index] as VirtualTimer)
  }

  #move(from: number, to: number): void {
    this.#timers[to] = this.#timers[from] as VirtualTimer
    this.#dues[to] = this.#dues[from] as number
  }
}
