import type { Entry } from '../../core/frame.ts'
import type { Subscription } from '../../base/subscription.ts'
import type { Json } from '../../core/json.ts'
import type { EntryUpdate } from '../types.ts'

/** Entries of one topic that change at the same moment. Apply `leaves`, then `updates`, then `joins`. */
export interface TopicChange<Meta = Json> {
  readonly topic: string
  /** True for the first change. Its `joins` are all entries of the topic, and may be empty. */
  readonly initial: boolean
  readonly leaves: readonly Entry<Meta>[]
  readonly updates: readonly EntryUpdate<Meta>[]
  readonly joins: readonly Entry<Meta>[]
}

export interface TopicWatchOptions {
  /** Aborting it makes every loop throw its reason, and ends every listener. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Follows a topic. Read it with `for await` or `subscribe`. Both can be used more than once.
 *
 * The first change has all entries, and arrives in a microtask. Each later change continues from the one before.
 */
export interface TopicWatch<Meta = Json> extends AsyncIterable<TopicChange<Meta>, undefined> {
  readonly topic: string
  /**
   * `for await (const change of watch)`. Changes that a slow loop has not read are merged into one: an entry that joins
   * and leaves meanwhile is in neither list. When the tracker closes, the loop ends after the last change. When the signal
   * aborts, it throws the reason.
   */
  [Symbol.asyncIterator](): AsyncIterator<TopicChange<Meta>, undefined>
  /**
   * Calls the listener with each change, directly after the event `diff`. Ends when the returned function is called, the
   * signal aborts, or the tracker closes. An error of the listener becomes an `uncaughtException`. Other listeners still run.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` unless `listener` is a function.
   */
  subscribe(listener: (change: TopicChange<Meta>) => void): Subscription
}
