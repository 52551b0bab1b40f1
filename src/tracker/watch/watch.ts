import { readAll, SIGNAL } from '../../base/option-table.ts'
import { guarded } from '../../base/owned-callbacks.ts'
import { subscription, type Subscription } from '../../base/subscription.ts'
import { inThisContext } from '../../base/context.ts'
import { follow } from '../monitors/follow.ts'
import { throwUncaught } from '../../base/uncaught.ts'
import { argumentError } from '../../base/validation.ts'
import { TopicLoop } from './topic-loop.ts'
import type { Reader, TopicReaders } from './topic-readers.ts'
import type { TopicChange, TopicWatch, TopicWatchOptions } from './types.ts'

/** See `TopicWatch`. A watch without readers costs nothing. */
export class Watch implements TopicWatch {
  readonly topic: string
  readonly #readers: TopicReaders
  readonly #signal: AbortSignal | undefined

  /** Throws `ROLLCALL_INVALID_ARGUMENT`, or the reason of a signal that has already aborted. */
  constructor(readers: TopicReaders, topic: string, options: TopicWatchOptions) {
    const { signal } = readAll({ signal: [SIGNAL] }, options)
    signal?.throwIfAborted()
    this.topic = topic
    this.#readers = readers
    this.#signal = signal
  }

  [Symbol.asyncIterator](): AsyncIterator<TopicChange, undefined> {
    return new TopicLoop(this.topic, this.#signal, (reader) => this.#start(reader))
  }

  subscribe(listener: (change: TopicChange) => void): Subscription {
    if (typeof (listener as unknown) !== 'function')
      throw argumentError('The listener', listener, 'must be a function')
    let stop: (() => void) | undefined = undefined
    const call = guarded(listener, () => stop?.())
    const changed = (change: TopicChange): void => {
      try {
        call(change)
      } catch (error) {
        throwUncaught(error)
      }
    }
    stop = this.#start({ changed: inThisContext(changed), ended: () => undefined })
    return subscription(stop)
  }

  /** Adds a reader until the signal aborts. Returns a function that removes it. */
  #start(reader: Reader): () => void {
    const signal = this.#signal
    if (signal === undefined) return this.#readers.add(this.topic, reader)
    if (signal.aborted) return () => undefined
    const ended = (): void => {
      stop()
      reader.ended()
    }
    // Any number of readers share one listener of the signal.
    const unfollow = follow(signal, ended)
    const remove = this.#readers.add(this.topic, { changed: (change) => reader.changed(change), ended })
    const stop = (): void => {
      unfollow()
      remove()
    }
    return stop
  }
}
