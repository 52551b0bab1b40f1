import type { NodeId } from '../../src/core/frame.ts'
import type { SeededRandom } from '../../src/testing/index.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import { observer, type Observer } from '../cluster/scripted.ts'
import { messagesOf } from './messages.ts'
import type { Mutator } from './mutator.ts'

const OWNERS = ['b', 'c', 'd', 'e']
/** After this many messages, all owners begin a new incarnation. They may have left in the old one. */
const INCARNATION_LIFE = 30
/** Small limits, so that the messages reach them. */
const LIMITS = { maxNodes: 20, maxEntriesPerNode: 50, maxReplicaBytes: 1024 * 1024 }

interface Messages {
  readonly peer: NodeId
  readonly kind: 'gossip' | 'sync' | 'probe' | 'view'
  readonly messages: readonly Uint8Array[]
}

/** A whole node that gets messages from its peers, by gossip and in channels. A quarter of them are changed. */
export class FuzzedNode {
  readonly #node: Observer
  readonly #random: SeededRandom
  readonly #mutator: Mutator
  #sent = 0

  private constructor(node: Observer, random: SeededRandom, mutator: Mutator) {
    this.#node = node
    this.#random = random
    this.#mutator = mutator
    node.transport.peers = OWNERS
  }

  static async start(random: SeededRandom, mutator: Mutator): Promise<FuzzedNode> {
    return new FuzzedNode(await observer(LIMITS), random, mutator)
  }

  /** The next messages of a random peer: one gossip message, or all messages of a channel. */
  next(): Messages {
    const peer = this.#random.pick(OWNERS)
    const kind = this.#random.pick(['gossip', 'gossip', 'gossip', 'sync', 'probe', 'view'] as const)
    this.#sent++
    const all = messagesOf(peer, 1 + Math.floor(this.#sent / INCARNATION_LIFE))[kind]
    const sent = kind === 'gossip' ? [this.#random.pick(all)] : all
    return { peer, kind, messages: sent.map((message) => this.#change(message, sent)) }
  }

  async receive({ peer, kind, messages }: Messages): Promise<void> {
    const { transport, clock, registry, told } = this.#node
    const via = this.#random.pick(OWNERS)
    if (kind === 'gossip') for (const message of messages) transport.events.gossip(peer, via, message)
    else transport.events.channelOpened(peer, kind, this.#channelWith(messages))
    await clock.advance(this.#random.between(0, 100))
    if (registry.tracker.closed) throw new Error('the node has closed')
    told.length = 0
    transport.published.length = 0
  }

  close(): Promise<void> {
    return this.#node.registry.close()
  }

  #change(message: Uint8Array, others: readonly Uint8Array[]): Uint8Array {
    return this.#random.chance(0.75) ? message : this.#mutator.mutate(message, others)
  }

  /** The messages come one after the other, so that the node can answer. */
  #channelWith(messages: readonly Uint8Array[]): Channel {
    const { clock } = this.#node
    return {
      send: () => Promise.resolve(),
      messages: (async function* () {
        for (const message of messages) {
          await new Promise<void>((resolve) => clock.setTimer(resolve, 1))
          yield message
        }
      })(),
      close: () => Promise.resolve(),
      abort: () => undefined,
    }
  }
}
