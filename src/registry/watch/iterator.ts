import { Subscription } from './subscription.ts'
import type { Snapshot } from '../api/watches.ts'

type Result = IteratorResult<Snapshot, undefined>

const DONE: Result = Object.freeze({ done: true, value: undefined })

/** Reads a watch for `for await`. */
export class WatchIterator extends Subscription implements AsyncIterator<Snapshot, undefined> {
  #asked: ((answer: Result | Promise<Result>) => void)[] = []
  /** The last result to deliver after the end. */
  #parting: (() => Promise<Result>) | undefined
  #ended = false

  next(): Promise<Result> {
    const parting = this.#parting
    this.#parting = undefined
    if (parting !== undefined) return parting()
    if (this.#ended) return Promise.resolve(DONE)
    // Earlier calls of `next` get their answers first.
    const snapshot = this.#asked.length === 0 ? this.take() : undefined
    if (snapshot !== undefined) return Promise.resolve({ done: false, value: snapshot })
    return new Promise((resolve) => {
      // `push` would reserve room for 16 more in each of thousands of watches.
      this.#asked = this.#asked.concat(resolve)
      this.await()
    })
  }

  return(): Promise<Result> {
    this.leave()
    this.#finish(undefined)
    return Promise.resolve(DONE)
  }

  wake(): boolean {
    const snapshot = this.take()
    if (snapshot !== undefined) this.#asked.shift()?.({ done: false, value: snapshot })
    return this.#asked.length > 0
  }

  protected end(last: Snapshot | undefined): void {
    this.#finish(last && (() => Promise.resolve({ done: false, value: last })))
  }

  protected fail(reason: unknown): void {
    // Passed on unchanged: the reason of a signal need not be an Error.
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    this.#finish(() => Promise.reject(reason))
  }

  #finish(parting: (() => Promise<Result>) | undefined): void {
    this.#ended = true
    this.#parting = parting
    for (const answer of this.#asked.splice(0)) answer(this.next())
  }
}
