import type { RollcallError } from '../base/errors.ts'
import type { NodeId } from '../core/frame.ts'
import type { Json } from '../core/json.ts'

/** What a message carries. A `Buffer` arrives as a `Buffer`. */
export type Payload = Json | Uint8Array

/** All subscribers of a node get the same object, so do not change its payload. */
export interface PubSubMessage<Content = Payload> {
  readonly topic: string
  readonly event: string
  readonly payload: Content
  /** The id of the node that published it. */
  readonly node: NodeId
  /** `{ topic, event, payload }` as JSON, for a browser. Bytes are a base64 string in it. Not enumerable. */
  readonly json: string
}

export interface PublishOptions {
  /** Tells kinds of messages in one topic apart. Default: `'message'`. */
  readonly event?: string | undefined
  /** The id or the name of the only node that gets the message. If no member has it, the message is dropped, counted and logged. */
  readonly to?: string | undefined
}

/** Payloads by event name. */
export interface PubSubEvents {
  /**
   * Messages of this node were lost, or may have been: its queue overflowed, one of both nodes took the other down, it ended
   * without a clean stop, or it learnt too late of a subscription with `subscribedOnly`. Comes before its next message. Without a listener, it is logged. None comes for a
   * sender that started and ended while this node was cut off.
   */
  gap: [event: { readonly node: NodeId }]
  /**
   * No message passes between this node and the member with the id `where`, although both are up: `ROLLCALL_PUBSUB_UNREACHABLE`. Or
   * that member is so far behind that its oldest messages are dropped: `ROLLCALL_LIMIT_EXCEEDED`. With that code, `where` is this node
   * if it has published more in one turn of the event loop than `maxQueueBytes` allows.
   */
  problem: [event: { readonly where: NodeId; readonly error: RollcallError }]
  /** The pubsub has closed. This is the last event. */
  close: []
}
