import type { Timer } from '../base/time/clock.ts'
import { isRecord } from '../base/validation.ts'
import type { Entry } from '../core/frame.ts'
import type { Json, JsonObject } from '../core/json.ts'
import { Monitor } from '../tracker/monitors/monitor.ts'
import type { PresenceNode } from './node.ts'
import { isUserTopic } from './arguments.ts'

type Local = Pick<PresenceNode, 'tracker' | 'clock' | 'progress'>

/** Short-lived entries of the library, by which a node tells the others of users who have left. */
export class Notes {
  readonly #local: Local
  readonly #topic: string
  readonly #lifeMs: number
  /** The notes of a while share a monitor and a timer. */
  readonly #waves = new Map<Monitor, Timer>()
  #wave: { readonly monitor: Monitor; readonly until: number } | undefined
  #count = 0

  /** @param lifeMs - a note stays for at least so long */
  constructor(local: Local, topic: string, lifeMs: number) {
    this.#local = local
    this.#topic = topic
    this.#lifeMs = lifeMs
  }

  /**
   * Returns the ref of the note, or undefined if there is no room for it.
   *
   * @param monitor - the note ends with it, and not after its time
   */
  tellOf(
    { topic, key, ref, meta }: Entry<Json>,
    more: JsonObject = {},
    monitor?: Monitor,
  ): number | undefined {
    if (!this.#local.progress.canAddNote()) return undefined
    // A meta near the size limit does not fit into a note, which adds fields. The note is then written without it.
    return (
      this.write({ topic, key, ref, meta, ...more }, monitor) ??
      this.write({ topic, key, ref, meta: {}, ...more }, monitor)
    )
  }

  /** Returns undefined if a limit refuses the note. */
  write(meta: JsonObject, monitor = this.#monitor()): number | undefined {
    try {
      return this.#local.tracker.track(monitor, this.#topic, String(this.#count++), meta)
    } catch {
      return undefined
    }
  }

  close(): void {
    if (this.#waves.size > 0) this.#local.tracker.flush()
    for (const monitor of this.#waves.keys()) this.#end(monitor)
  }

  #monitor(): Monitor {
    const { clock } = this.#local
    if (this.#wave !== undefined && clock.now() < this.#wave.until) return this.#wave.monitor
    const monitor = new Monitor()
    this.#wave = { monitor, until: clock.now() + this.#lifeMs / 4 }
    this.#waves.set(
      monitor,
      clock.setTimer(() => this.#end(monitor), 1.25 * this.#lifeMs),
    )
    return monitor
  }

  #end(monitor: Monitor): void {
    this.#waves.get(monitor)?.cancel()
    this.#waves.delete(monitor)
    monitor.close()
  }
}

/** The entry of which a note tells, with the version of the note. Undefined if it tells of none. */
export function readNote(note: Entry<Json>): Entry<Json> | undefined {
  if (!isRecord(note.meta)) return undefined
  const { topic, key, ref, meta = {} } = note.meta as Partial<JsonObject>
  const isValid = typeof topic === 'string' && typeof key === 'string' && typeof ref === 'number'
  return isValid && isUserTopic(topic) ? { ...note, topic, key, ref, meta } : undefined
}

/** Topics and keys have no line breaks. */
export const idOf = ({ topic, key }: Pick<Entry<Json>, 'topic' | 'key'>): string => `${topic}\n${key}`
