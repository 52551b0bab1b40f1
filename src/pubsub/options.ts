import { checkOption, checkOptions } from '../base/validation.ts'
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

export const PUBSUB_DEFAULTS = {
  name: 'default',
  publishOnly: false as boolean,
  subscribedOnly: false as boolean,
  maxQueueBytes: 32 * 1024 * 1024,
} as const satisfies PubSubOptions

export type ResolvedPubSubOptions = {
  readonly [Key in keyof PubSubOptions]-?: NonNullable<PubSubOptions[Key]>
}

const MAX_NAME_BYTES = 64

/** Throws `ROLLCALL_INVALID_OPTION` for a wrong value, and `ROLLCALL_INVALID_ARGUMENT` for an unknown option. */
export function resolvePubSubOptions(options: PubSubOptions): ResolvedPubSubOptions {
  checkOptions(options, Object.keys(PUBSUB_DEFAULTS))
  const {
    name = PUBSUB_DEFAULTS.name,
    publishOnly = PUBSUB_DEFAULTS.publishOnly,
    subscribedOnly = PUBSUB_DEFAULTS.subscribedOnly,
    maxQueueBytes = PUBSUB_DEFAULTS.maxQueueBytes,
  } = options
  const fault = labelFault(name, MAX_NAME_BYTES)
  checkOption(fault === undefined, 'name', name, fault ?? '')
  checkOption(typeof publishOnly === 'boolean', 'publishOnly', publishOnly, 'must be true or false')
  checkOption(typeof subscribedOnly === 'boolean', 'subscribedOnly', subscribedOnly, 'must be true or false')
  const isSize = Number.isSafeInteger(maxQueueBytes) && maxQueueBytes > 0
  checkOption(isSize, 'maxQueueBytes', maxQueueBytes, 'must be an integer of at least 1')
  return { name, publishOnly, subscribedOnly, maxQueueBytes }
}
