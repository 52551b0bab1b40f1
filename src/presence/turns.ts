import Denque from 'denque'
import type { Clock, Timer } from '../base/time/clock.ts'

/** The work of one line in a turn of the event loop. Each batch to 10,000 sockets would block it for 180 ms (measured). */
const SENDS_PER_TURN = 250

/** Does a small piece of work, and returns its cost in sends. Returns undefined if none is left. It must not throw. */
export type Job = () => number | undefined

/**
 * Shares the event loop between all feeds and the rest of the process. A job that outlasts its turn goes to the end of the
 * busy line. Quiet feeds start in a line of their own, so they never wait for a crowd.
 */
export class Turns {
  readonly clock: Clock
  readonly #lines = { quiet: new Denque<Job>(), busy: new Denque<Job>() }
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** The job runs in a timer, never in this call. */
  add(job: Job, line: 'quiet' | 'busy'): void {
    this.#lines[line].push(job)
    this.#plan()
  }

  close(): void {
    this.#timer?.cancel()
    for (const line of Object.values(this.#lines)) line.clear()
  }

  #plan(): void {
    this.#timer ??= this.clock.setTimer(() => this.#turn(), 0)
  }

  #turn(): void {
    const { quiet, busy } = this.#lines
    this.#serve(quiet)
    this.#serve(busy)
    this.#timer = undefined
    if (quiet.length + busy.length > 0) this.#plan()
  }

  #serve(line: Denque<Job>): void {
    let left = SENDS_PER_TURN
    let job = line.shift()
    while (job !== undefined && left > 0) {
      const cost = job()
      if (cost === undefined) job = line.shift()
      else left -= cost
    }
    if (job !== undefined) this.#lines.busy.push(job)
  }
}
