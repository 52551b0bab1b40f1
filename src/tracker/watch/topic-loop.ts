import type { Reader } from './topic-readers.ts'
import type { TopicChange } from './types.ts'
import { UnreadChanges } from './unread-changes.ts'

type Result = IteratorResult<TopicChange, undefined>

const DONE: Result = Object.freeze({ done: true, value: undefined })

/** Reads a watch for `for await`. */
export class TopicLoop implements Reader, AsyncIterator<TopicChange, undefined> {
  readonly #unread: UnreadChanges
  readonly #signal: AbortSignal | undefined
  readonly #stop: () => void
  /** Calls of `next` that wait for a change. */
  readonly #waiting: (() => void)[] = []
  #hasEnded = false
  #hasReturned = false

  /** @param start - adds this reader, and returns a function that removes it */
  constructor(topic: string, signal: AbortSignal | undefined, start: (reader: Reader) => () => void) {
    this.#unread = new UnreadChanges(topic)
    this.#signal = signal
    this.#stop = start(this)
  }

  async next(): Promise<Result> {
    while (!this.#hasReturned) {
      if (this.#signal?.aborted === true) {
        void this.return()
        this.#signal.throwIfAborted()
      }
      const value = this.#unread.take()
      if (value !== undefined) return { done: false, value }
      if (this.#hasEnded) break
      await new Promise<void>((resolve) => this.#waiting.push(resolve))
    }
    return this.return()
  }

  return(): Promise<Result> {
    this.#hasReturned = true
    this.#stop()
    this.#unread.clear()
    this.#wake()
    return Promise.resolve(DONE)
  }

  changed(change: TopicChange): void {
    this.#unread.add(change)
    this.#wake()
  }

  ended(): void {
    this.#hasEnded = true
    this.#wake()
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}
