import type { Load } from '../../../base/time/load.ts'
import { realTimers } from '../../../base/timers.ts'
import type { NodeId } from '../../../core/frame.ts'

/** A bundle leaves when it has so much. A peer that the caller built may limit the size of an RPC. */
const FULL = { messages: 32, bytes: 64 * 1024 }

interface Bundle<Message> {
  readonly messages: Message[]
  bytes: number
}

/**
 * While many nodes start, their seed forwards the beats of each to all the others. Then the messages for one peer wait for the end of the
 * turn of the event loop, and leave as one RPC. The further a node is behind, the more it reads in one turn, and the more it saves.
 *
 * Other load bundles nothing: in a busy program, a job may run before the turn ends.
 */
export class GossipBundles<Message extends { readonly data?: Uint8Array }> {
  readonly #load: () => Load
  readonly #sendRpc: (peer: NodeId, messages: readonly Message[]) => unknown
  readonly #bundles = new Map<NodeId, Bundle<Message>>()

  constructor(load: () => Load, sendRpc: (peer: NodeId, messages: readonly Message[]) => unknown) {
    this.#load = load
    this.#sendRpc = sendRpc
  }

  /** Messages for one peer keep their order. Those of this node never wait, because its program may block or exit after a flush. */
  add(peer: NodeId, message: Message, isOwn: boolean): void {
    const isFirst = this.#bundles.size === 0
    const bundle = this.#bundles.get(peer) ?? { messages: [], bytes: 0 }
    this.#bundles.set(peer, bundle)
    bundle.messages.push(message)
    bundle.bytes += message.data?.length ?? 0
    const isFull = bundle.messages.length >= FULL.messages || bundle.bytes >= FULL.bytes
    if (isFull || isOwn || !this.#load().areManyStarting) this.send(peer)
    else if (isFirst) realTimers.setImmediate(() => this.#bundles.forEach((_, each) => this.send(each)))
  }

  /** Sends what waits for the peer. */
  send(peer: NodeId): void {
    const bundle = this.#bundles.get(peer)
    this.#bundles.delete(peer)
    if (bundle !== undefined) this.#sendRpc(peer, bundle.messages)
  }
}
