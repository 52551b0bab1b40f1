import { MAX_TIMER_MS } from '../tracker/validation.ts'

/** A timer that is later than this shows a stall of the process. */
const STALL_MS = 50
/** Longest time to read the responses that arrived during a stall. */
const CATCH_UP_MS = 250

/** What `RunningCalls` needs of a call. It alone writes these fields. */
export interface RunningCall {
  /** Its neighbours in the list. */
  older: this | undefined
  newer: this | undefined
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
  #newest: Call | undefined
  readonly #onEmpty: () => void
  /** It keeps the process alive only while a call runs. */
  #timer: NodeJS.Timeout | undefined
  #timerDueAt = Infinity

  /** @param onEmpty - called when the last call is deleted */
  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  get isEmpty(): boolean {
    return this.#newest === undefined
  }

  /** Returns a copy, the oldest call first. */
  list(): Call[] {
    const calls = []
    for (let call = this.#newest; call !== undefined; call = call.older) calls.push(call)
    return calls.reverse()
  }

  add(call: Call): void {
    const older = (call.older = this.#newest)
    this.#newest = call
    if (older === undefined) this.#timer?.ref()
    else older.newer = call
  }

  /** Idempotent. */
  delete(call: Call): void {
    const { older, newer } = call
    if (newer !== undefined) newer.older = older
    else if (this.#newest === call) this.#newest = older
    else return
    if (older !== undefined) older.newer = newer
    call.older = call.newer = undefined
    call.dueAt = Infinity
    if (this.#newest !== undefined) return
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
    this.#timer = setTimeout(() => this.#fire(), ms)
  }

  /** Node runs a late timer before it reads the sockets. That would blame instances whose responses have long arrived. */
  #fire(): void {
    const lateMs = performance.now() - this.#timerDueAt
    if (lateMs <= STALL_MS || this.isEmpty) this.#expire()
    else this.#timer = setTimeout(() => this.#expire(), Math.min(lateMs, CATCH_UP_MS))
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
      for (const call of this.list()) if (call.dueAt < (next?.dueAt ?? Infinity)) next = call
      if (next !== undefined) this.setDueAt(next, next.dueAt)
    }
  }
}
