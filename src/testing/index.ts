/**
 * Runs whole clusters in virtual time, on a simulated network with faults. Works with every test framework.
 *
 *     await simulate({ seed: 42, loss: 0.1 }, async (net) => {
 *       const [a, b, c, d] = await cluster(4, { net })
 *       net.partition([a, b], [c, d])
 *       await net.run(60_000)
 *       net.heal()
 *       await net.run(4_500)
 *       expectSame(a, b, c, d)
 *     })
 *
 * Every error contains the seed. The same seed repeats the run exactly.
 */

export { cluster, haveMet } from './cluster.ts'
export type { ClusterOptions } from './cluster.ts'
export { differences, expectSame } from './differences.ts'
export type { LinkFaults } from './links.ts'
export { LINK_DEFAULTS } from './links.ts'
export { simulate, SimulatedNetwork, SimulationFailure } from './network.ts'
export type { Member, Members, Passage, SimulatedNetworkOptions, Traffic } from './network.ts'
export type { NodeEventName, NodeEvents, RecordedEvent } from './node-events.ts'
export { SeededRandom } from './random.ts'
export { serveInMemory } from './serve-in-memory.ts'
export { from, simAddress, SimNode } from './sim-node.ts'
export type { SimNodeOptions, SimNodeSetup } from './sim-node.ts'
export { NodeClock, VIRTUAL_WALL_START, VirtualClock } from './virtual-clock.ts'
export { MemoryNetwork } from './memory/network.ts'
export type { LinkMessage, LinkPolicy, MemoryNetworkOptions } from './memory/settings.ts'
export { MEMORY_NETWORK_DEFAULTS } from './memory/settings.ts'
export { memoryTransport, MemoryTransport } from './memory/transport.ts'
export type { MemoryTransportOptions } from './memory/transport.ts'
