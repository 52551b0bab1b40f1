import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { Timer } from '../tracker/ports.ts'
import { setDeadline } from '../tracker/time/deadline.ts'
import type { Tracker } from '../tracker/tracker.ts'

type Entries = readonly Entry<Json>[]

/** The keys that are online: they have an entry, or had one less than `graceMs` ago. */
export class OnlineKeys {
  readonly #tracker: Tracker
  readonly #graceMs: number
  readonly #onOffline: (last: Entry<Json>) => void
  /** By topic and key: the timer that its last leave started, unless a join came after it. */
  readonly #topics = new Map<string, Map<string, Timer | undefined>>()
  readonly #timers = new Set<Timer>()

  constructor(tracker: Tracker, graceMs: number, onOffline: (last: Entry<Json>) => void) {
    this.#tracker = tracker
    this.#graceMs = graceMs
    this.#onOffline = onOffline
  }

  of(topic: string): string[] {
    return [...(this.#topics.get(topic)?.keys() ?? [])]
  }

  /** Returns the entries whose keys were offline. */
  join(entries: Entries): Entry<Json>[] {
    return entries.filter(({ topic, key }) => {
      const keys = this.#topics.get(topic) ?? new Map<string, Timer | undefined>()
      const isFirst = !keys.has(key)
      this.#topics.set(topic, keys.set(key, undefined))
      return isFirst
    })
  }

  /** All entries share one timer, because a node that goes down may take 100,000 with it. */
  leave(entries: Entries): void {
    if (entries.length === 0) return
    const timer = setDeadline(this.#tracker.clock, () => this.#expire(timer, entries), this.#graceMs)
    this.#timers.add(timer)
    for (const { topic, key } of entries) {
      const keys = this.#topics.get(topic)
      if (keys?.has(key) === true) keys.set(key, timer)
    }
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
    this.#topics.clear()
  }

  #expire(timer: Timer, entries: Entries): void {
    this.#timers.delete(timer)
    for (const entry of entries.toReversed()) {
      const { topic, key } = entry
      const keys = this.#topics.get(topic)
      if (keys?.get(key) !== timer) continue
      if (this.#tracker.getByKey(topic, key).length > 0) {
        keys.set(key, undefined)
        continue
      }
      keys.delete(key)
      if (keys.size === 0) this.#topics.delete(topic)
      this.#onOffline(entry)
    }
  }
}
