import { MAX_TIMER_MS } from '../registry/definition/validation.ts'

/** What `RunningCalls` needs of a call. It alone writes both fields. */
export interface RunningCall {
  /** Its place in the list. */
  index: number
  /** When it times out, on the clock of `performance.now()`. Infinity: never. */
  dueAt: number
  timedOut(): void
}

/**
 * The calls that have not ended, and their time-outs. Each method costs O(1), and a time-out one pass over the calls.
 *
 * One timer serves all, because a timer for each call takes 2 µs. They are not in a `Set`, whose old tables keep ended
 * calls alive: the garbage collector then needs more than twice as long.
 */
export class RunningCalls<Call extends RunningCall> {
  readonly #calls: Call[] = []
  readonly #onEmpty: () => void
  /** It keeps the process alive only while a call runs. */
  #timer: NodeJS.Timeout | undefined
  #timerDueAt = Infinity

  /** @param onEmpty - called when the last call is deleted */
  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  get size(): number {
    return this.#calls.length
  }

  /** Returns a copy. */
  list(): Call[] {
    return this.#calls.slice()
  }

  add(call: Call): void {
    call.index = this.#calls.push(call) - 1
    if (call.index === 0) this.#timer?.ref()
  }

  /** Idempotent. */
  delete(call: Call): void {
    if (this.#calls[call.index] !== call) return
    call.dueAt = Infinity
    const last = this.#calls.pop()
    if (last !== undefined && last !== call) this.#calls[(last.index = call.index)] = last
    if (this.#calls.length > 0) return
    this.#timer?.unref()
    this.#onEmpty()
  }

  /** Replaces the time-out of a call. */
  setDueAt(call: Call, dueAt: number): void {
    call.dueAt = dueAt
    if (dueAt >= this.#timerDueAt) return
    clearTimeout(this.#timer)
    this.#timerDueAt = dueAt
    const ms = Math.min(Math.max(0, Math.ceil(dueAt - performance.now())), MAX_TIMER_MS)
    this.#timer = setTimeout(() => this.#expire(), ms)
  }

  #expire(): void {
    const now = performance.now()
    this.#timer = undefined
    this.#timerDueAt = Infinity
    try {
      for (const call of this.list()) {
        if (call.dueAt > now) continue
        call.dueAt = Infinity
        call.timedOut()
      }
    } finally {
      // Also if the handler of a call throws. The other calls must still time out.
      let next: Call | undefined
      for (const call of this.#calls) if (call.dueAt < (next?.dueAt ?? Infinity)) next = call
      if (next !== undefined) this.setDueAt(next, next.dueAt)
    }
  }
}
