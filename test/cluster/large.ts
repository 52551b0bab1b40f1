import {
  cluster,
  simAddress,
  SimNode,
  type ClusterOptions,
  type SimulatedNetwork,
} from '../../src/testing/index.ts'
import { decodeGossip, type GossipMessage } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'

// Helpers for clusters in which each node has only some neighbours.

export const DOWN_MS = 30_000
export const REALISTIC = { realistic: true, record: ['node_down', 'node_suspected', 'problem'] } as const

export type Published = GossipMessage & { readonly by: SimNode; readonly atMs: number }

/** Collects all that these nodes publish to at least one neighbour from now on. */
export function tapGossip(nodes: readonly SimNode[]): Published[] {
  const published: Published[] = []
  for (const by of nodes) {
    const { transport, net } = by
    const publish = transport.publish.bind(transport)
    transport.publish = (message) => {
      if (transport.neighbours().length > 0)
        published.push({ ...decodeGossip(message, WIRE_LIMITS), by, atMs: net.clock.now() })
      return publish(message)
    }
  }
  return published
}

export const hintsIn = (published: readonly Published[]) => published.filter(({ kind }) => kind !== 'beat')

export const callsIn = (published: readonly Published[]) =>
  published.filter(({ kind }) => kind === 'beatRequest')

export const beatsBy = (node: SimNode, published: readonly Published[]) =>
  published.filter(({ kind, by }) => kind === 'beat' && by === node)

/** A cluster with one seed, in which all connections have opened and the seed was released. */
export async function settled(net: SimulatedNetwork, size: number, options: Partial<ClusterOptions> = {}) {
  const nodes = await cluster(size, { net, seeds: 1, formWithinMs: 120_000, ...options })
  await net.run(90_000)
  return nodes
}

export const neighboursOf = (node: SimNode, nodes: readonly SimNode[]) =>
  nodes.filter(({ id }) => node.transport.neighbours().includes(id))

export const shows = (observer: SimNode, { id }: SimNode) =>
  observer.tracker.nodes().some((node) => node.id === id && node.status === 'up')

/** The names of the nodes that went down, or were suspected, at any of the observers. */
export const named = (event: 'node_down' | 'node_suspected', observers: readonly SimNode[]) =>
  [
    ...new Set(observers.flatMap((node) => node.events(event).map(({ payload }) => payload[0].node.name))),
  ].sort()

/** Starts nodes that can reach only each other and their gateway. */
export async function behind(gateway: SimNode, outside: readonly SimNode[], names: readonly string[]) {
  const { net } = gateway
  const others = outside.filter((node) => node !== gateway)
  const site: SimNode[] = []
  for (const name of names) {
    site.push(await SimNode.start({ net, name, join: [simAddress(gateway.name)], options: {} }))
    net.partition(site, others)
  }
  return site
}
