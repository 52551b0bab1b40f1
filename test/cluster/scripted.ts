import type { Frame, NodeId, SignedHead, Write } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import type { Registry } from '../../src/registry/registry.ts'
import type { RegistryOptions } from '../../src/registry/options.ts'
import { SeededRandom, VirtualClock } from '../../src/testing/index.ts'
import type { Channel, Transport, TransportEvents } from '../../src/tracker/ports.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { decodeGossip, encodeBeat } from '../../src/wire/gossip.ts'
import { Leaves } from '../../src/tracker/trust/leaves.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { headText } from '../../src/wire/signed-head.ts'
import { hashWrites } from '../../src/wire/writes.ts'

/** The keys of all scripted owners. */
const keys = new MemoryNetwork()

/** A transport without a network. The test delivers messages through `events`, and reads `published`. */
class ScriptedTransport implements Transport {
  readonly id: NodeId
  readonly published: Uint8Array[] = []
  peers: readonly NodeId[] = []
  stopped = false
  /** `publish` returns this promise. */
  handedOver: Promise<void> = Promise.resolve()
  #events: TransportEvents | undefined

  constructor(id: NodeId) {
    this.id = id
  }

  /** The callbacks of the node. The test calls them to deliver messages. */
  get events(): TransportEvents {
    if (this.#events === undefined) throw new Error('not started')
    return this.#events
  }

  /** The numbers of all challenges that the node has sent. */
  get challenges(): number[] {
    return this.published.flatMap((bytes) => {
      const message = decodeGossip(bytes, WIRE_LIMITS)
      return message.kind === 'beat' ? [] : (message.challenge ?? [])
    })
  }

  start(events: TransportEvents): Promise<void> {
    this.#events = events
    return Promise.resolve()
  }

  publish(message: Uint8Array): Promise<void> {
    this.published.push(message)
    return this.handedOver
  }

  flush(): Promise<void> {
    return Promise.resolve()
  }

  open(): Promise<Channel> {
    return new Promise(() => undefined)
  }

  neighbours(): readonly NodeId[] {
    return this.peers
  }

  addresses(): readonly string[] {
    return [`/memory/${this.id}`]
  }

  learn(): void {
    return undefined
  }

  forget(): void {
    return undefined
  }

  allows(): boolean {
    return true
  }

  sign(text: string): string {
    return keys.signatureOf(this.id, text)
  }

  verify(node: NodeId, text: string, signature: string): boolean {
    return keys.signatureOf(node, text) === signature
  }

  checkAlive: Transport['checkAlive'] = () => Promise.resolve('unknown')

  hangUp(): void {
    return undefined
  }

  stop(): Promise<void> {
    this.stopped = true
    return Promise.resolve()
  }
}

export interface Observer {
  readonly transport: ScriptedTransport
  readonly clock: VirtualClock
  readonly registry: Registry
  /** What the node reported, in order, such as `node_down b refused`. */
  readonly told: string[]
}

/** Starts a complete node `a`. The test plays all other nodes. */
export async function observer(options: Omit<RegistryOptions, 'transport'> = {}): Promise<Observer> {
  const transport = new ScriptedTransport('a')
  const clock = new VirtualClock()
  const registry = await createRegistry({
    name: 'a',
    transport,
    clock,
    random: new SeededRandom(1),
    ...options,
  })
  const told: string[] = []
  registry.on('service_up', ({ instance }) => told.push(`service_up ${instance.name}`))
  registry.on('service_down', ({ instance, reason }) => told.push(`service_down ${instance.name} ${reason}`))
  const { tracker } = registry
  tracker.on('node_up', ({ node: { id } }) => told.push(`node_up ${id}`))
  tracker.on('node_down', ({ node: { id }, reason }) => told.push(`node_down ${id} ${reason}`))
  tracker.on('node_purged', ({ node: { id } }) => told.push(`node_purged ${id}`))
  tracker.on('rejected', ({ from, code }) => told.push(`rejected ${from} ${code}`))
  tracker.on('error', ({ code }) => told.push(`error ${code}`))
  return { transport, clock, registry, told }
}

type Facts = Partial<Omit<SignedHead, 'digest' | 'signature' | 'version'>> &
  Partial<Frame<Json>> & { answers?: number[] }

/**
 * A head that the owner signed. Default: the first beat, after the two writes of `beatOf`.
 *
 * @param live - the entries at that time, in the order of their refs
 */
export function headOf(
  owner: NodeId,
  { incarnation = 1_000, beat = 1, promiseMs = 1_500, left = false, to = 2 }: Facts = {},
  live: readonly Write<Json>[] = writesOf(owner),
): SignedHead {
  const digest = Leaves.of(hashWrites(live)).digest
  const head = { incarnation, version: to, beat, promiseMs, left, digest }
  return { ...head, signature: keys.signatureOf(owner, headText(head)) }
}

const writesOf = (owner: NodeId): Write<Json>[] => [
  {
    kind: 'put',
    version: 1,
    ref: 1,
    topic: '$node',
    key: owner,
    meta: { addresses: [`/memory/${owner}`], library: '1.0.0', revision: 2 },
  },
  { kind: 'put', version: 2, ref: 2, topic: '$service', key: 's', meta: { version: '1.0.0' } },
]

/**
 * A beat as the network carries it. Default: the first one, of a node named as its id, with a service.
 *
 * @param live - the entries after the beat. Default: its writes, or those of the default beat if it is no snapshot
 */
export function beatOf(owner: NodeId, facts: Facts = {}, live?: readonly Write<Json>[]): Uint8Array {
  const { incarnation = 1_000, from = 0, to = 2, writes = writesOf(owner) } = facts
  const head = headOf(owner, facts, live ?? (from === 0 ? writes : writesOf(owner)))
  const bytes = encodeBeat(
    { head, incarnation, from, to, writes, answers: facts.answers ?? [] },
    WIRE_LIMITS.maxFrameBytes,
  )
  if (bytes === undefined) throw new Error('too long')
  return bytes
}

/** A heartbeat: a beat without writes. Default: the owner has made two writes before it. */
export const heartbeatOf = (owner: NodeId, facts: Facts = {}, live?: readonly Write<Json>[]): Uint8Array =>
  beatOf(owner, { from: 2, to: 2, writes: [], ...facts }, live)
