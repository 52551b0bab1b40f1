/** The numbers of calls that the two means cover. */
const LATEST_CALLS = 60
const USUAL_CALLS = 200
/** Under extra load, a longer time becomes the usual one only over about this period. */
const ADAPTING_MS = 600_000
/** Added to each time, so that a change from 1 to 2 ms does not look like overload. */
const BASE_MS = 5
/** One stream or long poll counts as at most so many times the mean. */
const MAX_FACTOR = 4

/** How long the successful calls to one instance take, as two moving means. Both are 0 before the first call. */
export class ResponseTimes {
  latestMs = 0
  usualMs = 0
  #calls = 0
  #addedAt = 0

  /** @param isUsualLoad - false while the instance may get calls that were meant for others */
  add(begunAt: number, now: number, isUsualLoad: boolean): void {
    const ms = now - begunAt
    const calls = ++this.#calls
    const isNew = calls <= LATEST_CALLS
    const counted = isNew ? ms + BASE_MS : Math.min(ms + BASE_MS, MAX_FACTOR * this.latestMs)
    this.latestMs += (counted - this.latestMs) / Math.min(calls, LATEST_CALLS)
    const weight = 1 / Math.min(calls, USUAL_CALLS)
    const limit = isUsualLoad || isNew ? 1 : (now - this.#addedAt) / ADAPTING_MS
    this.usualMs += (counted - this.usualMs) * Math.min(weight, limit)
    this.#addedAt = now
  }
}
