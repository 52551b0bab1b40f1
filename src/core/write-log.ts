import type { Put, Remove, Write } from './frame.ts'
import { firstAbove } from './join.ts'

/** A write as the log returns it. The rest of a put is in its entry. */
export type LoggedWrite = Pick<Put<unknown>, 'kind' | 'version' | 'ref'> | Remove

/**
 * Writes remembered per owner. Each takes two numbers, so 4,096 writes take 64 KiB. With more of them a peer can be away
 * for longer before it needs a snapshot.
 */
export const DEFAULT_LOG_LIMIT = 4_096
/**
 * The log of a large owner keeps at least one write for this many entries: 25,000 writes for 100,000 entries. Otherwise a peer would need
 * snapshot after snapshot while the users of that owner reconnect.
 */
const ENTRIES_PER_WRITE = 4

/**
 * The recent writes of one owner: which ref was written at which version.
 *
 * The log keeps no metas, so old metas do not stay in memory. A put is outdated when its entry has a later version.
 * `append` costs amortised O(1).
 */
export class WriteLog {
  readonly #limit: number
  /**
   * The version and the ref of each write in turn. A negative ref is a removal. One array, because a node has a log for
   * each other node, and most logs are short.
   */
  readonly #writes: number[] = []
  /** Reasons of removals, by version, in rising order. Undefined before the first one. */
  #reasons: Map<number, string> | undefined
  #horizon: number

  /** @param horizon - the log starts after this version */
  constructor(limit: number, horizon: number) {
    this.#limit = limit
    this.#horizon = horizon
  }

  /** The log has every write after this version, and none up to it. */
  get horizon(): number {
    return this.#horizon
  }

  get length(): number {
    return this.#writes.length / 2
  }

  /** Number of remembered reasons. */
  get reasonCount(): number {
    return this.#reasons?.size ?? 0
  }

  /** @param entries - number of entries of the owner */
  append(write: Write<unknown>, entries = 0): void {
    const { kind, version, ref } = write
    this.#writes.push(version, kind === 'remove' ? -ref : ref)
    if (kind === 'remove' && write.reason !== undefined)
      (this.#reasons ??= new Map()).set(version, write.reason)
    const limit = Math.max(this.#limit, Math.floor(entries / ENTRIES_PER_WRITE))
    // One cut per `limit` writes keeps `append` at amortised O(1).
    if (this.length >= 2 * limit) this.#cut(this.length - limit)
  }

  /** Number of writes after `version`, outdated ones included. */
  countSince(version: number): number {
    return this.length - this.#indexAfter(version)
  }

  /** Calls `callback` for each write after `from`, in order. */
  forEachSince(from: number, callback: (write: LoggedWrite) => void): void {
    for (let index = this.#indexAfter(from); index < this.length; index++) {
      const version = this.#versionAt(index)
      const ref = this.#writes[2 * index + 1] ?? 0
      if (ref > 0) callback({ kind: 'put', version, ref })
      else callback({ kind: 'remove', version, ref: -ref, reason: this.#reasons?.get(version) })
    }
  }

  #versionAt(index: number): number {
    return this.#writes[2 * index] ?? 0
  }

  #indexAfter(version: number): number {
    return firstAbove(this.length, (index) => this.#versionAt(index), version)
  }

  #cut(count: number): void {
    this.#horizon = this.#versionAt(count - 1)
    for (const version of this.#reasons?.keys() ?? []) {
      if (version > this.#horizon) break
      this.#reasons?.delete(version)
    }
    this.#writes.splice(0, 2 * count)
  }
}
