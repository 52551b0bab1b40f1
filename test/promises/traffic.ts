import { TokenBucket } from '../../src/base/token-bucket.ts'
import type { MemoryTransport } from '../../src/testing/index.ts'
import type { Channel } from '../../src/tracker/ports.ts'
import { decodeGossip, type GossipMessage } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import type { Life } from './truth.ts'

export type Counts = Record<'hints' | 'beats' | 'syncs' | 'probes' | 'dials' | 'connections', number>

/** What a process has published since some moment, and all neighbours that it has had since then. */
export interface Recording {
  readonly hints: (Exclude<GossipMessage, { kind: 'beat' }> & { readonly at: number })[]
  beats: number
  readonly neighbours: Set<string>
}

/** Counts what one process sends to repair things, and holds it against the amounts of P7. */
export class RepairTraffic {
  readonly counts: Counts = { hints: 0, beats: 0, syncs: 0, probes: 0, dials: 0, connections: 0 }
  /** The next beat with writes of this node does not arrive. */
  losesBeatOf: string | undefined
  readonly #now: () => number
  readonly #report: (text: string) => void
  readonly #limits: Record<string, TokenBucket>
  #connectSyncs = 0
  #version = 0
  #transport: MemoryTransport | undefined
  #recording: Recording | undefined

  /** @param nodes - how many processes the story has */
  constructor({ periods }: Life, nodes: number, now: () => number, report: (text: string) => void) {
    const { downPeriodMs, broadcastPeriodMs, probePeriodMs } = periods
    const limit = (atOnce: number, perMs: number) => new TokenBucket(1_000 * perMs, atOnce / perMs / 1_000)
    // A heartbeat in each period is no repair.
    const gossip = limit(64 + 1, 64 / downPeriodMs + 1 / broadcastPeriodMs)
    this.#now = now
    this.#report = report
    this.#limits = {
      hints: gossip,
      beats: gossip,
      syncs: limit(4, 1 / Math.min(250, 0.5 * broadcastPeriodMs)),
      probes: limit(8 * nodes, (4 * nodes) / probePeriodMs),
      dials: limit(8 * nodes, (2 * nodes) / probePeriodMs),
    }
  }

  count(kind: keyof Counts): void {
    this.counts[kind]++
    if (kind === 'connections') this.#connectSyncs++
    else if (kind === 'syncs' && this.#connectSyncs > 0) this.#connectSyncs--
    else if (!this.#limits[kind]!.take(1, this.#now())) this.#report(`sends too many ${kind}`)
  }

  record(): Recording {
    return (this.#recording = { hints: [], beats: 0, neighbours: new Set(this.#transport!.neighbours()) })
  }

  watch(transport: MemoryTransport): void {
    this.#transport = transport
    const [start, publish, open] = [
      transport.start.bind(transport),
      transport.publish.bind(transport),
      transport.open.bind(transport),
    ]
    transport.start = (events) =>
      start({
        ...events,
        connected: (peer) => {
          this.count('connections')
          this.#recording?.neighbours.add(peer)
          events.connected(peer)
        },
        gossip: (author, via, message) => this.#loses(author, message) || events.gossip(author, via, message),
      })
    transport.publish = (message) => {
      const gossip = decodeGossip(message, WIRE_LIMITS)
      if (gossip.kind !== 'beat') this.#recording?.hints.push({ ...gossip, at: this.#now() })
      else if (this.#recording !== undefined) this.#recording.beats++
      if (gossip.kind !== 'beat') this.count('hints')
      else if (gossip.to > this.#version) this.#version = gossip.to
      else this.count('beats')
      return publish(message)
    }
    transport.open = async (peer, purpose, signal) => {
      if (purpose === 'sync') this.count('syncs')
      const channel = await open(peer, purpose, signal)
      return purpose === 'probe' ? this.#countProbes(channel) : channel
    }
  }

  #countProbes(channel: Channel): Channel {
    const send = channel.send.bind(channel)
    channel.send = (message) => {
      this.count('probes')
      return send(message)
    }
    return channel
  }

  #loses(author: string, message: Uint8Array): boolean {
    if (author !== this.losesBeatOf) return false
    const gossip = decodeGossip(message, WIRE_LIMITS)
    if (gossip.kind !== 'beat' || gossip.writes.length === 0) return false
    this.losesBeatOf = undefined
    return true
  }
}
