import {
  readSettings,
  defaultsOf,
  FLAG,
  whole,
  type OptionTable,
  type Resolved,
} from '../base/option-table.ts'
import { labelFault } from '../core/name.ts'

export interface PubSubOptions {
  /** The nodes that have a pubsub of this name are its members. At most 64 bytes. */
  readonly name?: string | undefined
  /** This pubsub cannot subscribe, so other members send it nothing. */
  readonly publishOnly?: boolean | undefined
  /**
   * Other members send only the topics to which this node subscribes. A new subscription then counts after `flush` or `whenReady`.
   *
   * The node still gets all messages while it has over about 15,000 topics, adds topics in over 40 turns of the event loop a second, or has
   * another subscribing pubsub of this name without the option.
   */
  readonly subscribedOnly?: boolean | undefined
  /** Most bytes that wait for one member. Above it, the oldest are dropped, and that member gets `gap`. It also limits one turn. */
  readonly maxQueueBytes?: number | undefined
}

const OPTIONS = {
  name: [(name: string) => labelFault(name, 64), 'default'],
  publishOnly: [FLAG, false],
  subscribedOnly: [FLAG, false],
  maxQueueBytes: [whole(1), 32 * 1024 * 1024],
} as const satisfies OptionTable<PubSubOptions>

export const PUBSUB_DEFAULTS = defaultsOf(OPTIONS)

export type ResolvedPubSubOptions = Resolved<PubSubOptions, typeof OPTIONS>

/** Throws `ROLLCALL_INVALID_OPTION` for a wrong value, and `ROLLCALL_INVALID_ARGUMENT` for an unknown option. */
export const resolvePubSubOptions = (options: PubSubOptions): ResolvedPubSubOptions =>
  readSettings(OPTIONS, options)
