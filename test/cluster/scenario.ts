import { expect } from 'vitest'
import type { NodeId } from '../../src/core/frame.ts'
import type { JsonObject } from '../../src/core/json.ts'
import { simulate } from '../../src/testing/index.ts'
import type {
  NodeEventName,
  Passage,
  RecordedEvent,
  SimNode,
  SimulatedNetwork,
  SimulatedNetworkOptions,
} from '../../src/testing/index.ts'
import type { Chunk } from '../../src/wire/generated/rollcall.ts'
import { peekSync } from '../wire/peek.ts'
import { effort } from '../support/effort.ts'

/** The default `broadcastPeriodMs`. */
export const PERIOD_MS = 1_500

export type Two = [SimNode, SimNode]
export type Three = [SimNode, SimNode, SimNode]
export type Four = [SimNode, SimNode, SimNode, SimNode]
export type Five = [SimNode, SimNode, SimNode, SimNode, SimNode]

export interface Offer {
  readonly name: string
  readonly version: string
  readonly metadata: JsonObject
}

export const service = (name: string, metadata: JsonObject = {}): Offer => ({
  name,
  version: '1.0.0',
  metadata,
})

/** Runs a scenario once for each seed from 1 to `count`; a quick run takes a tenth of them. A failure names its seed. */
export async function onSeeds(
  count: number,
  faults: Omit<SimulatedNetworkOptions, 'seed'>,
  scenario: (net: SimulatedNetwork) => Promise<void>,
): Promise<void> {
  const last = effort(count, Math.ceil(count / 10))
  for (let seed = 1; seed <= last; seed++) await simulate({ ...faults, seed }, scenario)
}

/** A bad network, for tests about loss. It loses, repeats, reorders and delays messages. */
export const ROUGH = { loss: 0.2, repeat: 0.1, reorder: 0.1, delayMs: [1, 50] } as const

const TOLD = [
  'service_up',
  'service_changed',
  'service_down',
  'node_up',
  'node_down',
  'node_purged',
  'isolated',
  'rejected',
  'service_rejected',
  'name_conflict',
  'error',
] as const satisfies readonly NodeEventName[]

/** The names of the `TOLD` events of a node, in order. With `about`, only events about these node ids. */
export function told(node: SimNode, ...about: readonly NodeId[]): string[] {
  return node
    .events()
    .filter((event) => (TOLD as readonly string[]).includes(event.name))
    .filter((event) => about.length === 0 || (event.about !== undefined && about.includes(event.about)))
    .map(({ name }) => name)
}

type ServiceEventName = 'service_up' | 'service_changed' | 'service_down'

export const instanceOf = ({ payload: [{ instance }] }: RecordedEvent<ServiceEventName>) => instance

/** The incarnation that an instance belongs to. It is part of the instance id. */
export const incarnationOf = (instanceId: string): number => Number(instanceId.split('/')[1])

/**
 * Checks the order of all service events of a node. Each instance comes up, may change, and goes down. Only then can it
 * come up again. After an instance of a later incarnation, no instance of an older one comes up or changes.
 */
export function expectOrderly(node: SimNode): void {
  const shown = new Set<string>()
  const latest = new Map<NodeId, number>()
  for (const event of node.events()) {
    if (!isServiceEvent(event)) continue
    const { id, node: owner } = instanceOf(event)
    const incarnation = incarnationOf(id)
    if (event.name !== 'service_down') {
      expect(incarnation, `${node.name} shows ${id} of an old incarnation`).toBeGreaterThanOrEqual(
        latest.get(owner) ?? 0,
      )
      latest.set(owner, incarnation)
    }
    expect(shown.has(id), `${node.name}: wrong ${event.name} of ${id}`).toBe(event.name !== 'service_up')
    if (event.name === 'service_up') shown.add(id)
    if (event.name === 'service_down') shown.delete(id)
  }
}

const isServiceEvent = (event: RecordedEvent): event is RecordedEvent<ServiceEventName> =>
  event.name === 'service_up' || event.name === 'service_changed' || event.name === 'service_down'

/** Collects the chunks that syncs send from now on. The array keeps growing, so clear it by `length = 0`. */
export function tapChunks(net: SimulatedNetwork): Chunk[] {
  const chunks: Chunk[] = []
  net.tap(({ kind, payload }: Passage) => {
    if (kind !== 'sync' || payload === undefined) return
    const message = peekSync(payload)
    if (message?.$case === 'chunk') chunks.push(message.value)
  })
  return chunks
}

/** The metadata of all instances that a node returns for a service name, in the order of their node ids. */
export function metadataAt(node: SimNode, name: string): JsonObject[] {
  return [...node.registry.lookupAll(name)]
    .sort((a, b) => (a.node < b.node ? -1 : 1))
    .map(({ metadata }) => metadata)
}
