import { connect } from 'node:net'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { defaultNodeSettings } from '../../src/transports/libp2p/default-node.ts'
import type { NodeLike, PubsubLike } from '../../src/transports/libp2p/stack/libp2p-node.ts'
import { topicOf } from '../../src/transports/libp2p/protocols.ts'
import { resolveMeshOptions, resolveNodeOptions } from '../../src/transports/libp2p/options.ts'
import { providePromiseWithResolvers } from '../../src/transports/libp2p/stack/polyfill.ts'
import { sha256 } from '../../src/wire/hash.ts'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'
import { collectGarbage, serviceNumber } from '../services.ts'
import { takeBlocks, watchLoop } from './blocks.ts'

// The baseline for a rollcall node: the same libp2p node without a tracker, subscribed to the same topic.

const PROBE_PROTOCOL = '/probe'
const ENTRIES_PROTOCOL = '/entries'
/** The messages of an idle rollcall node with default options: their length, and the mean time between two. */
const PROBE = { bytes: 8, watchedMs: 800, othersMs: 6_000 }
const HEARTBEAT = { bytes: 122, periodMs: 15_000 }

/** About as many as one message of a sync has. */
const ENTRIES_PER_TURN = 250

const mesh = resolveMeshOptions({})
const topic = topicOf(mesh.cluster)
let node: (Libp2p & NodeLike) | undefined
let heardAt = 0
let refusedAt = 0
let onNews: (() => void) | undefined

const pubsubOf = ({ services }: NodeLike): PubsubLike => (services as { pubsub: PubsubLike }).pubsub

const commands = {
  async open() {
    providePromiseWithResolvers()
    const settings = await defaultNodeSettings(resolveNodeOptions({}), mesh, {
      onRefused: () => undefined,
    })
    node = await createLibp2p(settings)
    await node.handle(PROBE_PROTOCOL, ({ stream }) => void stream.sink(stream.source).catch(() => undefined))
    await node.start()
    pubsubOf(node).addEventListener('message', () => {
      heardAt = monotonicNow()
      onNews?.()
    })
    node.addEventListener('peer:disconnect', () => onNews?.())
    pubsubOf(node).subscribe(topic)
    return { address: String(node.getMultiaddrs()[0]) }
  },

  async dial(address: string): Promise<void> {
    await node?.dial([multiaddr(address)], { signal: AbortSignal.timeout(60_000) })
  },

  /** Sends as many probes to a node as an idle rollcall node, which answers each of them. */
  async probe(address: string, isWatched: boolean): Promise<void> {
    const stream = await node?.dialProtocol(multiaddr(address), PROBE_PROTOCOL)
    if (stream === undefined) throw new Error('the node is not open')
    async function* probes(answers: AsyncIterator<unknown>) {
      do yield await setTimeout(isWatched ? PROBE.watchedMs : PROBE.othersMs, new Uint8Array(PROBE.bytes))
      while ((await answers.next()).done !== true)
    }
    stream.sink(probes(stream.source)).catch(() => undefined)
  },

  /** Sends as much gossip as an idle rollcall node. */
  beat(): void {
    const publish = (): void => void commands.publish(1, HEARTBEAT.bytes, 0)
    void setTimeout(Math.random() * HEARTBEAT.periodMs).then(() => setInterval(publish, HEARTBEAT.periodMs))
  },

  connections: () => node?.getConnections().length ?? 0,

  /** Sends gossip messages to all nodes, at an even rate. Returns the time just before the first. */
  async publish(count: number, bytes: number, seconds: number): Promise<number> {
    const at = monotonicNow()
    for (let index = 0; index < count; index++) {
      const waitMs = at + (index * seconds * 1_000) / count - monotonicNow()
      if (waitMs > 0) await setTimeout(waitMs)
      if (node !== undefined) await pubsubOf(node).publish(topic, new Uint8Array(bytes), {})
    }
    return at
  },

  /** Returns when the last gossip message arrived. */
  heardAt: () => heardAt,

  /**
   * Connects to the port of a node as soon as a connection closes, or gossip arrives.
   *
   * @param hintBytes - if above 0, this node then tells the others with a message of this length
   */
  awaitDeath(address: string, hintBytes: number): void {
    const { host, port } = multiaddr(address).toOptions()
    const check = (): void => {
      onNews = undefined
      // A dying process may still accept the connection, and then close or reset it.
      const socket = connect({ host, port }).resume().on('end', check)
      socket.on('error', (error: NodeJS.ErrnoException) => {
        if (error.code !== 'ECONNREFUSED') {
          check()
          return
        }
        refusedAt = monotonicNow()
        if (hintBytes > 0) void commands.publish(1, hintBytes, 0)
      })
    }
    onNews = check
  },

  /** Returns when the port of `awaitDeath` refused a connection. */
  refusedAt: () => refusedAt,

  /** Offers entries as lines of JSON. They have no functions, because rollcall sends equal ones only once. */
  async offerEntries(count: number): Promise<void> {
    const lines = Array.from({ length: count }, (_, index) => {
      const { name, version, address } = serviceNumber('n0', index)
      return `${JSON.stringify({ name, version, address, since: Date.now() })}\n`
    })
    const bytes = Buffer.from(lines.join(''))
    await node?.handle(ENTRIES_PROTOCOL, ({ stream }) => void stream.sink([bytes]).catch(() => undefined))
  },

  /**
   * Reads the entries of a connected node. Does only what their signature needs: completes, parses, compares and hashes each
   * text. Shows the entries of each owner in one turn of the event loop. Returns their number, the time in ms, and the longest
   * block.
   */
  async fetchEntries(address: string, entriesPerNode: number) {
    takeBlocks()
    const startedAt = monotonicNow()
    const stream = await node?.dialProtocol(multiaddr(address), ENTRIES_PROTOCOL)
    const entries = new Map<string, unknown>()
    const arrived: [hash: string, entry: unknown][] = []
    const end = `,"functions":${JSON.stringify(serviceNumber('n0', 0).functions)}}`
    let rest = ''
    for await (const bytes of stream?.source ?? []) {
      const lines = (rest + Buffer.from(bytes.subarray()).toString()).split('\n')
      rest = lines.pop() ?? ''
      for (const line of lines) {
        const text = line.slice(0, -1) + end
        const entry: unknown = JSON.parse(text)
        if (JSON.stringify(entry) === text) arrived.push([sha256(text, 'binary'), entry])
        if (arrived.length % ENTRIES_PER_TURN === 0) await setImmediate()
        if (arrived.length === entriesPerNode)
          for (const [hash, each] of arrived.splice(0)) entries.set(hash, each)
      }
    }
    const ms = monotonicNow() - startedAt
    // A timer notices the last block.
    await setTimeout(20)
    return { count: entries.size, ms, block: takeBlocks() }
  },

  watchLoop,

  collect(): void {
    collectGarbage()
  },
}

export type PlainLibp2pCommands = typeof commands

serve(commands)
