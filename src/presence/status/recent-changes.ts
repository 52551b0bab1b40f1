import { ChurnMap } from '../../base/churn-map.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { idOf } from '../notes.ts'

/** What a report says of a key. */
export interface KeyState {
  entry: Entry<Json>
  online: boolean
  /** When it came or left, ms since the epoch. */
  since: number
}

/** The last change of a key. */
export interface Change extends KeyState {
  /** The run time of this node. */
  notedAt: number
  /** A fault was near. So another node may have reported something else, or the reporter may not know of it. */
  isDoubted: boolean
  /** This node had the connection, or was reporter or deputy, so it makes sure that the reporter knows. */
  isMine: boolean
  /** The key came and went before it was reported as online. */
  visit?: KeyState | undefined
  /** The `at` of its last report. */
  reportedAt: number
}

/** The keys that have changed lately, and those of them that wait for a report. */
export class RecentChanges {
  readonly #all = new ChurnMap<string, Change>()
  readonly #due = new ChurnMap<Change, true>()

  get all(): Change[] {
    return this.#all.values()
  }

  get due(): Change[] {
    return this.#due.keys()
  }

  /** Returns the change of the key. A doubt about the one before it stays. */
  note({ entry, online, since }: KeyState, notedAt: number): Change {
    const id = idOf(entry)
    const change = this.#all.get(id)
    if (change !== undefined) {
      // Of two times for a leave, the later one counts. It may also be the end of a visit that this node has missed.
      const latest = online || change.online ? since : Math.max(since, change.since)
      return Object.assign(change, { entry, online, since: latest, notedAt })
    }
    const first = { entry, online, since, notedAt, isDoubted: false, isMine: false, reportedAt: 0 }
    this.#all.set(id, first)
    return first
  }

  /** The join by which the key is online, if that is not reported yet. */
  unreportedJoin(entry: Entry<Json>): KeyState | undefined {
    const change = this.#all.get(idOf(entry))
    if (change === undefined || !this.#due.has(change)) return undefined
    return change.online ? { entry: change.entry, online: true, since: change.since } : change.visit
  }

  /** Undefined unless the last change of the key was a leave. */
  leftAt(entry: Entry<Json>): number | undefined {
    const change = this.#all.get(idOf(entry))
    return change?.online === false ? change.since : undefined
  }

  isDue(change: Change): boolean {
    return this.#due.has(change)
  }

  setDue(change: Change, isDue: boolean): void {
    if (isDue) this.#due.set(change, true)
    else this.#due.delete(change)
  }

  forget(change: Change): void {
    this.#all.delete(idOf(change.entry))
    this.#due.delete(change)
  }
}
