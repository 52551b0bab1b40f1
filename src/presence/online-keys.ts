import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { Timer } from '../tracker/ports.ts'
import { setDeadline } from '../tracker/time/deadline.ts'
import type { Tracker } from '../tracker/tracker.ts'

type Entries = readonly Entry<Json>[]

/** The entries that left in one turn of the event loop. They share a timer, because there may be 100,000. */
interface Wave {
  readonly entries: Entry<Json>[]
  timer: Timer
}

/** The keys that are online: they have an entry, or had one less than `graceMs` ago. */
export class OnlineKeys {
  readonly #tracker: Tracker
  readonly #graceMs: number
  readonly #onOffline: (last: Entry<Json>) => void
  /** By topic and key: the wave of its last leave, unless a join came after it. */
  readonly #topics = new Map<string, Map<string, Wave | undefined>>()
  readonly #waves = new Set<Wave>()
  #waveOfTurn: Wave | undefined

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
      const keys = this.#topics.get(topic) ?? new Map<string, Wave | undefined>()
      const isFirst = !keys.has(key)
      this.#topics.set(topic, keys.set(key, undefined))
      return isFirst
    })
  }

  leave(entries: Entries): void {
    for (const entry of entries) {
      const keys = this.#topics.get(entry.topic)
      if (keys?.has(entry.key) !== true) continue
      const wave = (this.#waveOfTurn ??= this.#startWave())
      wave.entries.push(entry)
      keys.set(entry.key, wave)
    }
  }

  close(): void {
    for (const { timer } of this.#waves) timer.cancel()
    this.#waves.clear()
    this.#topics.clear()
  }

  #startWave(): Wave {
    const { clock } = this.#tracker
    const startGrace = (): void => {
      this.#waveOfTurn = undefined
      wave.timer = setDeadline(clock, () => this.#expire(wave), this.#graceMs)
    }
    const wave: Wave = { entries: [], timer: clock.setTimer(startGrace, 0) }
    this.#waves.add(wave)
    return wave
  }

  #expire(wave: Wave): void {
    this.#waves.delete(wave)
    for (const entry of wave.entries.reverse()) {
      const { topic, key } = entry
      const keys = this.#topics.get(topic)
      if (keys?.get(key) !== wave) continue
      if (this.#tracker.has(topic, key)) {
        keys.set(key, undefined)
        continue
      }
      keys.delete(key)
      if (keys.size === 0) this.#topics.delete(topic)
      this.#onOffline(entry)
    }
  }
}
