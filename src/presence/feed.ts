import { throwUncaught } from '../base/uncaught.ts'
import type { Fetched } from './messages.ts'
import type { Row } from './metas.ts'
import type { PresenceCount } from './types.ts'

/** Each subscription has a function of its own. */
export type Listener<Message> = (message: Message) => void

/** What feeds read. */
export interface FeedSource {
  /** The metas of a topic now, or those of some keys. */
  rows(topic: string, keys?: Iterable<string>): Row[]
  count(topic: string): PresenceCount
  /** Undefined unless the node still waits for its first sync. */
  firstSync(): Promise<void> | undefined
  /** Applies the option `show`. Never throws. */
  show(topic: string, rows: Row[]): Row[]
  /** Undefined without the option `fetch`. Never rejects. */
  readonly fetch: ((topic: string, rows: readonly Row[], isRetry: boolean) => Promise<Fetched>) | undefined
}

/** To send so many characters more takes about as long as a short send. */
const LENGTH_PER_SEND = 8_192

/** Calls those listeners that still follow the feed, and yields the cost of each call. */
export function* deliver<Message extends { readonly json: string }>(
  message: Message,
  listeners: readonly Listener<Message>[],
  followers: ReadonlySet<Listener<Message>>,
): Generator<number, void, undefined> {
  const cost = 1 + message.json.length / LENGTH_PER_SEND
  for (const listener of listeners) {
    if (!followers.has(listener)) continue
    try {
      listener(message)
    } catch (error) {
      throwUncaught(error)
    }
    yield cost
  }
}
