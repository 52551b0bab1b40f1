import type { JsonObject } from '../core/json.ts'
import type { Subscription } from '../base/subscription.ts'
import type { RollcallError } from '../base/errors.ts'

/** A user. A safe integer or a bigint stands for its digits. */
export type PresenceKey = string | number | bigint

/**
 * The meta of one connection, with the two fields that Phoenix's client needs.
 *
 * If `tracker.track` wrote a meta that is no object, the field `value` has it.
 */
export type PresenceMeta<Meta = JsonObject> = Meta & {
  /** Identifies this version of the meta. It is unique in the cluster, and the same on all nodes. */
  readonly phx_ref: string
  /** After an update: the `phx_ref` of the meta that this one replaced on this node. */
  readonly phx_ref_prev?: string
}

/** One user in one topic. Other fields than `metas` come from the option `fetch`. */
export interface KeyPresence<Meta = JsonObject> {
  /** One for each connection, in no particular order. */
  readonly metas: readonly PresenceMeta<Meta>[]
  readonly [field: string]: unknown
}

/** Users by key. The object has no prototype, so `__proto__` and `constructor` are ordinary keys. */
export type PresenceState<Meta = JsonObject> = Readonly<Record<string, KeyPresence<Meta>>>

/** An update is a leave of the old meta and a join of the new one, in the same diff. */
export interface PresenceDiff<Meta = JsonObject> {
  readonly joins: PresenceState<Meta>
  readonly leaves: PresenceState<Meta>
}

/** A message for a browser. All subscribers of a topic get the same object, so do not change it. */
export type PresenceMessage<Meta = JsonObject> = {
  readonly topic: string
  /** `{ topic, event, payload }` as JSON. */
  readonly json: string
} & (
  | { readonly event: 'presence_state'; readonly payload: PresenceState<Meta> }
  | { readonly event: 'presence_diff'; readonly payload: PresenceDiff<Meta> }
)

export interface PresenceCount {
  /** Users. */
  readonly keys: number
  /** Their tabs and devices. */
  readonly metas: number
}

/** A message of `subscribeCount`. All subscribers get the same object, so do not change it. */
export interface PresenceCountMessage {
  readonly topic: string
  readonly event: 'presence_count'
  readonly payload: PresenceCount
  /** `{ topic, event, payload }` as JSON. */
  readonly json: string
}

/** A subscription with `keys`. Call it to end it. */
export interface KeySubscription extends Subscription {
  /** Replaces the keys. In one diff, new keys join and dropped keys leave. Throws `ROLLCALL_INVALID_ARGUMENT`. */
  readonly setKeys: (keys: Iterable<PresenceKey>) => void
}

export interface KeyEvent {
  readonly topic: string
  readonly key: string
  /** The meta that came first, or left last. */
  readonly meta: PresenceMeta
  /** True on exactly one of the nodes that listen to this event, while they agree on the members. */
  readonly responsible: boolean
}

export interface StatusEvent {
  readonly topic: string
  readonly key: string
  readonly online: boolean
  /** A meta with which the key came, or the one that left last. */
  readonly meta: PresenceMeta
  /** When the key came or left, as well as the reporting node knows, in ms since the epoch. That node does not move it in a repeat. */
  readonly since: number
  /** When it was reported, in ms since the epoch. Of two reports of a key, the one with the higher value counts. */
  readonly at: number
}

/**
 * Payloads by event name. `online` and `offline` are about the whole cluster, and every node fires them.
 *
 * A visit can be so short that it ends before its node has told the others. They still fire both events for it, if `graceMs`
 * is set or any node listens to `status`.
 */
export interface PresenceEvents {
  /** A key has its first meta in a topic. A key that returns within `graceMs` was never offline. */
  online: [event: KeyEvent]
  /** A key has had no meta in a topic for `graceMs`. */
  offline: [event: KeyEvent]
  /** For a table of users. One of the listening nodes reports each change. The last report of a key is the truth. */
  status: [event: StatusEvent]
  /**
   * `fetch` or `show` has failed, so subscribers got a batch without its data. Or `recordLastSeen` could not write. `topic` is
   * empty if the failure is not about one topic. Without a listener, the first of a series of failures is a warning of the process.
   */
  problem: [event: { readonly topic: string; readonly error: RollcallError }]
  /** The presence or its node has closed. Only `status` can follow, if no other node goes on reporting, and `problem` from `recordLastSeen`. */
  close: []
}
