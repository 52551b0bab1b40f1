import { ChurnMap } from '../base/churn-map.ts'
import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import type { PresenceNode } from './node.ts'
import { DroppedKeys } from './dropped-keys.ts'

type Entries = readonly Entry<Json>[]

/** `wasHeld`: the leave of the entry was held back until now. */
type OnOffline = (last: Entry<Json>, wasHeld: boolean) => void

/**
 * The last leave of a key. An entry can leave, return with its node and leave again. So each leave is an object of its
 * own, and the timer of an earlier one does not end the grace of a later one.
 */
interface Leave {
  readonly entry: Entry<Json>
  readonly at: number
}

/** A diff in which the last leave of each key is held back. */
interface Seen {
  readonly joins: Entry<Json>[]
  readonly leaves: Entry<Json>[]
  /** The joins of keys that were offline. */
  readonly firsts: Entry<Json>[]
}

/** The keys that left in one turn of the event loop. They share a timer, because there may be 100,000. */
interface Wave {
  readonly leaves: Leave[]
  timer: Timer
}

/** The keys that are online: they have an entry, had one less than `graceMs` ago, or had one that a full node has dropped. */
export class OnlineKeys {
  readonly #local: PresenceNode
  readonly #graceMs: number
  readonly #onOffline: OnOffline
  readonly #topics = new ChurnMap<string, ChurnMap<string, true>>()
  /** By topic and key, for the online keys without an entry. */
  readonly #held = new ChurnMap<string, ChurnMap<string, Leave>>()
  readonly #waves = new Set<Wave>()
  readonly #dropped: DroppedKeys
  #waveOfTurn: Wave | undefined

  constructor(local: PresenceNode, graceMs: number, onOffline: OnOffline) {
    this.#local = local
    this.#graceMs = graceMs
    this.#onOffline = onOffline
    this.#dropped = new DroppedKeys(local, graceMs, (entry) => {
      const isHeld = this.heldIn(entry.topic)?.get(entry.key) !== undefined
      if (!local.tracker.closed && !isHeld && this.#hasNoEntry(entry)) this.#goOffline(entry, false)
    })
  }

  of(topic: string): string[] {
    return this.#topics.get(topic)?.keys() ?? []
  }

  has({ topic, key }: Entry<Json>): boolean {
    return this.#topics.get(topic)?.has(key) === true
  }

  /** The last entry of each key, except those that are `dropped`. */
  all(): Entry<Json>[] {
    return this.#lastEntries(() => true)
  }

  /** An entry, without its meta, of each key of which a full node has dropped all entries. */
  dropped(): Entry<Json>[] {
    return this.#dropped.all().filter(({ topic, key }) => !this.#local.has(topic, key))
  }

  /** The last entry of each key that is in its grace. */
  held(): Entry<Json>[] {
    return this.#held.values().flatMap((leaves) => leaves.values().map(({ entry }) => entry))
  }

  heldIn(topic: string): Pick<ChurnMap<string, Leave>, 'get' | 'size' | 'values'> | undefined {
    return this.#held.get(topic)
  }

  apply(joins: Entries, leaves: Entries): Seen {
    const seen: Seen = { joins: [], leaves: [], firsts: [] }
    for (const entry of leaves) {
      this.#dropped.noteLeave(entry)
      const gone = this.#hasNoEntry(entry) ? this.#hold(entry) : entry
      if (gone !== undefined) seen.leaves.push(gone)
    }
    for (const entry of joins) {
      this.#dropped.noteJoin(entry)
      const keys = this.#topics.get(entry.topic) ?? new ChurnMap<string, true>()
      if (!keys.has(entry.key)) seen.firsts.push(entry)
      this.#topics.set(entry.topic, keys.set(entry.key, true))
    }
    // A node that was down comes back with the same entries. If the leave of such an entry is still held back,
    // subscribers have never seen it go, so they get no join either.
    const returned = new Set(joins.filter((entry) => this.#isHeld(entry)))
    for (const entry of returned) this.#release(entry)
    for (const entry of joins) {
      const gone = this.#release(entry)
      if (gone !== undefined) seen.leaves.push(gone)
      if (!returned.has(entry)) seen.joins.push(entry)
    }
    return seen
  }

  /** The last entry of each online key that has none on another node. */
  endingWithNode(): Entry<Json>[] {
    return this.#lastEntries((entries) => entries.every(({ node }) => node === this.#local.tracker.id))
  }

  close(): void {
    for (const { timer } of this.#waves) timer.cancel()
    this.#waves.clear()
    this.#dropped.close()
    this.#topics.clear()
    this.#held.clear()
  }

  /** True for an online key that neither the tracker nor the dropped entries have. */
  #hasNoEntry(entry: Entry<Json>): boolean {
    return this.has(entry) && !this.#local.has(entry.topic, entry.key) && !this.#dropped.has(entry)
  }

  #lastEntries(isWanted: (entries: Entries) => boolean): Entry<Json>[] {
    return this.#topics.keys().flatMap((topic) =>
      this.of(topic).flatMap((key) => {
        const entries = this.#local.tracker.getByKey(topic, key)
        if (!isWanted(entries)) return []
        return entries.at(-1) ?? this.heldIn(topic)?.get(key)?.entry ?? []
      }),
    )
  }

  #isHeld({ topic, key, node, incarnation, version }: Entry<Json>): boolean {
    const held = this.heldIn(topic)?.get(key)?.entry
    return held?.node === node && held.incarnation === incarnation && held.version === version
  }

  /** Returns the entry that was held for the key until now. */
  #hold(entry: Entry<Json>): Entry<Json> | undefined {
    const earlier = this.#release(entry)
    const leave = { entry, at: this.#local.clock.now() }
    this.#held.set(
      entry.topic,
      (this.#held.get(entry.topic) ?? new ChurnMap<string, Leave>()).set(entry.key, leave),
    )
    this.#waveOfTurn ??= this.#startWave()
    this.#waveOfTurn.leaves.push(leave)
    return earlier
  }

  #release({ topic, key }: Entry<Json>): Entry<Json> | undefined {
    const held = this.#held.get(topic)
    const leave = held?.get(key)
    if (held?.delete(key) === true && held.size === 0) this.#held.delete(topic)
    return leave?.entry
  }

  #startWave(): Wave {
    const { clock } = this.#local
    const startGrace = (): void => {
      this.#waveOfTurn = undefined
      wave.timer = setDeadline(clock, () => this.#expire(wave), this.#graceMs)
    }
    const wave: Wave = { leaves: [], timer: clock.setTimer(startGrace, 0) }
    this.#waves.add(wave)
    return wave
  }

  #expire(wave: Wave): void {
    this.#waves.delete(wave)
    for (const leave of wave.leaves.reverse()) {
      // A listener of `offline` may have closed the node. The remaining keys are then left to `endingWithNode`.
      if (this.#local.tracker.closed) return
      const { topic, key } = leave.entry
      if (this.heldIn(topic)?.get(key) !== leave) continue
      this.#release(leave.entry)
      this.#goOffline(leave.entry, true)
    }
  }

  #goOffline(last: Entry<Json>, wasHeld: boolean): void {
    const keys = this.#topics.get(last.topic)
    if (keys?.delete(last.key) === true && keys.size === 0) this.#topics.delete(last.topic)
    this.#onOffline(last, wasHeld)
  }
}
