import { setTimeout } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import type { NodeId, SignedHead, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import type { Channel, Transport } from '../../src/tracker/ports.ts'
import { libp2pTransport, type MeshOptions } from '../../src/transports/libp2p/index.ts'
import { Keys } from '../../src/transports/libp2p/stack/keys.ts'
import { encodeBeat } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { decodeProbeMessage, encodeProbeMessage } from '../../src/wire/probe-message.ts'
import type { OwnedHead } from '../../src/wire/signed-head.ts'
import { RecentMetas } from '../../src/wire/recent-metas.ts'
import { encodeChunks, encodeHeads, encodeWants, type SignedFrame } from '../../src/wire/split.ts'
import {
  decodeSyncMessage,
  encodeSyncMessage,
  type ChunkMessage,
  type OfferedHead,
  type Want,
} from '../../src/wire/sync-message.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { timeoutSignal } from '../support/stopwatch.ts'
import { put, snapshotOf, type Owner } from './signed-frames.ts'

/** Large enough to encode messages that break the limits. */
const ANY_SIZE = 16 * 1024 * 1024

/** What a hostile member sends in a sync. */
export interface Lies {
  readonly heads?: readonly OfferedHead[]
  /** Default: it wants nothing. */
  readonly wants?: (offered: readonly OfferedHead[]) => readonly Want[]
  readonly later?: readonly OwnedHead[]
  /** Frames that it sends if the peer wants their owners. */
  readonly frames?: readonly SignedFrame[]
  /** Messages that it sends in place of the frames. */
  readonly chunks?: readonly Uint8Array[]
}

/** What the peer sent in a sync. */
export interface Heard {
  readonly heads: readonly OfferedHead[]
  readonly wants: readonly Want[]
  readonly chunks: readonly ChunkMessage[]
}

/**
 * Creates an identity with a valid key, but without a process.
 *
 * @param cluster - name of the cluster for which it signs
 */
export async function inventOwner(cluster = CLUSTER): Promise<Owner> {
  // The libp2p packages declare the same type twice, so this needs a cast.
  const privateKey = (await generateKeyPair('Ed25519')) as Parameters<typeof peerIdFromPrivateKey>[0]
  const keys = new Keys(privateKey, cluster)
  return { id: peerIdFromPrivateKey(privateKey).toString(), sign: (text) => keys.sign(text) }
}

/**
 * A member of a real cluster that sends whatever a test wants. It uses the real transport and encoding, but has no
 * tracker.
 */
export class HostileMember implements Owner {
  readonly transport: Transport
  /** What it sends in syncs that other nodes start. Default: nothing. */
  lies: Lies = {}
  #beat = 0

  private constructor(transport: Transport) {
    this.transport = transport
  }

  static async join(addresses: readonly string[], options: MeshOptions = {}): Promise<HostileMember> {
    const transport = await libp2pTransport({ ...options, cluster: CLUSTER, join: addresses })
    const member = new HostileMember(transport)
    await transport.start({
      gossip: () => true,
      channelOpened: (_, purpose, channel) => {
        if (purpose === 'probe') void answerProbes(channel)
        else void member.#sync(channel, member.lies).catch(() => undefined)
      },
      connected: () => undefined,
      disconnected: () => undefined,
      dead: () => undefined,
      unreachable: () => undefined,
      notSubscribed: () => Promise.resolve(),
      problem: () => undefined,
    })
    for (let waited = 0; transport.neighbours().length < addresses.length; waited += 20) {
      if (waited > 20_000) throw new Error('the hostile member has not found all members')
      await setTimeout(20)
    }
    return member
  }

  get id(): NodeId {
    return this.transport.id
  }

  readonly sign = (text: string): string => this.transport.sign(text)

  /** Publishes a snapshot of its own by gossip. */
  async publish(writes: readonly Write<Json>[], facts: Partial<SignedHead> = {}): Promise<void> {
    this.#beat++
    const { frame, head } = snapshotOf(this, writes, { beat: this.#beat, ...facts })
    const message = encodeBeat({ ...frame, head }, ANY_SIZE)
    if (message !== undefined) await this.transport.publish(message)
  }

  /** Announces this name and these addresses as its own. */
  introduce(name: string, addresses = this.transport.addresses()): Promise<void> {
    const version = this.#beat + 1
    return this.publish([
      put(version, '$node', name, { addresses: [...addresses], library: '0', revision: 2 }),
    ])
  }

  /** Starts a sync with a member, and sends it these lies. Rejects if the member ends the sync. */
  async tell(peer: NodeId, lies: Lies = {}): Promise<Heard> {
    return this.#sync(await this.open(peer), lies)
  }

  open(peer: NodeId): Promise<Channel> {
    return this.transport.open(peer, 'sync', timeoutSignal(10_000))
  }

  stop(): Promise<void> {
    return this.transport.stop()
  }

  async #sync(
    channel: Channel,
    { heads = [], wants, later = [], frames = [], chunks }: Lies,
  ): Promise<Heard> {
    const send = async (messages: Iterable<Uint8Array>): Promise<void> => {
      for (const message of messages) await channel.send(message)
    }
    const recent = new RecentMetas()
    const heard = { heads: [] as OfferedHead[], wants: [] as Want[], chunks: [] as ChunkMessage[] }
    await send(encodeHeads(heads, WIRE_LIMITS.maxFrameBytes))
    for await (const bytes of channel.messages) {
      const message = decodeSyncMessage(bytes, { ...WIRE_LIMITS, maxChunkBytes: ANY_SIZE }, recent)
      if (message.kind === 'done') break
      if (message.kind === 'chunk') heard.chunks.push(message)
      if (message.kind === 'heads') {
        heard.heads.push(...message.heads)
        if (!message.more)
          await send(encodeWants(wants?.(heard.heads) ?? [], later, WIRE_LIMITS.maxFrameBytes))
      }
      if (message.kind !== 'wants') continue
      heard.wants.push(...message.wants)
      if (message.more) continue
      const wanted = new Set(heard.wants.map(({ owner }) => owner))
      const sent = frames.filter(({ owner }) => wanted.has(owner))
      await send(chunks ?? sent.flatMap((frame) => [...encodeChunks(frame, WIRE_LIMITS.maxFrameBytes)]))
      await channel.send(encodeSyncMessage({ kind: 'done' }))
    }
    await channel.close()
    return heard
  }
}

async function answerProbes(channel: Channel): Promise<void> {
  try {
    for await (const bytes of channel.messages) {
      const { kind, number } = decodeProbeMessage(bytes)
      if (kind === 'ping') await channel.send(encodeProbeMessage({ kind: 'pong', number }))
    }
  } catch {
    // The peer has closed the channel.
  }
}
