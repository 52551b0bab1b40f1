import { SERVICE_TOPIC } from '../../src/registry/definition/instance.ts'
import { cluster, SimulatedNetwork, type SimNode } from '../../src/testing/index.ts'
import { expectEqual } from '../services.ts'

const DEADLINE_MS = 300_000

/** One row of a table. */
export type Row = Record<string, string>

/** Without a long log and most events, which would only help to find a fault. */
export const networkFor = (size: number, loss?: number): SimulatedNetwork =>
  new SimulatedNetwork({
    seed: size,
    realistic: true,
    logLimit: 10,
    record: loss === undefined ? [] : ['node_suspected', 'node_down'],
    loss: loss ?? 0,
  })

/**
 * Whether each of these nodes sees as many services as they have together. Counts entries, because `services()` of 1,000
 * nodes would take longer than the simulation.
 */
export const agree = (nodes: readonly SimNode[]): boolean =>
  nodes.every(({ tracker }) => tracker.list(SERVICE_TOPIC).length === nodes.length)

/** Returns after how many seconds the condition holds. */
export async function secondsUntil(
  net: SimulatedNetwork,
  what: string,
  holds: () => boolean,
): Promise<string> {
  const startedAt = net.clock.now()
  await net.until(what, DEADLINE_MS, holds, 100)
  const seconds = `${((net.clock.now() - startedAt) / 1_000).toFixed(1)} s`
  // With 1,000 nodes, each step takes many minutes.
  console.log(`  ${what}: ${seconds}`)
  return seconds
}

/** Starts nodes together, and waits until all see the services of all. */
export async function form(net: SimulatedNetwork, size: number) {
  const nodes = await cluster(size, { net, formWithinMs: 0 })
  const registrations = nodes.map(({ registry }) => registry.register({ name: 's0', version: '1.0.0' }))
  const formed = await secondsUntil(net, 'all see all', () => agree(nodes))
  expectEqual('services of the last node', nodes.at(-1)?.registry.services().length, size)
  return { nodes, registrations, formed }
}

/** CPU time of this process since an earlier `process.cpuUsage()`, ms. */
export function cpuMsSince(before: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1_000
}
