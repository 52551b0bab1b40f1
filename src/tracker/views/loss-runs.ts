import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { PubSubLoss } from '../pubsub-port.ts'

/**
 * Once there are this many runs, new runs do not name the member (`node`). So if one pubsub loses messages for 200 members, the rest of
 * them share one run.
 */
const MAX_RUNS_WITH_MEMBER = 32
const MAX_RUNS = 256

/** Losses that differ only in their count, added up. The times are on the monotonic clock, ms. */
export interface LossRun extends Omit<PubSubLoss, 'count'> {
  count: number
  readonly firstAt: number
  lastAt: number
}

/** Merges the losses of messages into runs, of which it holds at most `MAX_RUNS`. It has no timer. */
export class LossRuns {
  readonly #clock: Clock
  readonly #endOf: (run: LossRun) => number
  readonly #runs = new BoundedMap<string, LossRun>(MAX_RUNS)
  /** No run ends before this time. */
  #sweepAt = Infinity

  /** @param endOf - the time from which a run takes no further loss */
  constructor(clock: Clock, endOf: (run: LossRun) => number) {
    this.#clock = clock
    this.#endOf = endOf
  }

  /** Returns the run if the loss begins one. Later losses change that object. Cost: O(1) on average. */
  add(loss: PubSubLoss): LossRun | undefined {
    const now = this.#sweep()
    const hasRoom = this.#runs.size < MAX_RUNS_WITH_MEMBER || this.#runs.has(keyOf(loss, loss.node))
    const node = hasRoom ? loss.node : undefined
    const key = keyOf(loss, node)
    const running = this.#runs.get(key)
    if (running !== undefined) {
      running.count += loss.count
      running.lastAt = now
      return undefined
    }
    const run = { ...loss, node, firstAt: now, lastAt: now }
    this.#runs.set(key, run)
    this.#sweepAt = Math.min(this.#sweepAt, this.#endOf(run))
    return run
  }

  /** The runs that have not ended. */
  list(): LossRun[] {
    this.#sweep()
    return [...this.#runs.values()]
  }

  /** Forgets the runs that have ended. Returns the present time. */
  #sweep(): number {
    const now = this.#clock.now()
    if (now < this.#sweepAt) return now
    for (const [key, run] of this.#runs) if (this.#endOf(run) <= now) this.#runs.delete(key)
    this.#sweepAt = Math.min(...this.#runs.values().map(this.#endOf))
    return now
  }
}

const keyOf = ({ side, reason, name }: PubSubLoss, node = ''): string => `${side} ${reason} ${node} ${name}`
