import { setTimeout } from 'node:timers/promises'
import { until, type Fleet } from '../../test/processes/fleet.ts'
import { expectEqual } from '../services.ts'
import { untilConnected, newFleet, startCluster, startWorker, type Worker } from './nodes.ts'
import { plainGossip, plainKill } from './plain-nodes.ts'
import { timesRow, type Row } from './report.ts'
import type { WorkerCommands } from './worker.ts'

/** No question is asked meanwhile: it would use CPU that the nodes need to notice the end. */
const QUIET_MS = 300

interface Scale {
  readonly nodes: number
  readonly rounds: number
  /** Limits of the median and the 99th percentile, ms. */
  readonly killed: { readonly p50: number; readonly p99: number }
  readonly closed: { readonly p50: number; readonly p99: number }
}

/** Measures how long lookups on all other nodes still return a provider after `kill -9` and after `close`. */
export async function removal({ nodes, rounds, ...budgets }: Scale): Promise<Row[]> {
  const fleet = await newFleet()
  const observers = await startCluster(fleet, nodes - 1, undefined, 'events')
  const killed: number[] = []
  const disconnected: number[] = []
  const closed: number[] = []
  for (let round = 0; round < rounds; round++) {
    const kill = await removeProvider(fleet, observers, {
      reason: 'refused',
      end: ({ child }) => child.kill(),
    })
    killed.push(...kill.removed)
    disconnected.push(...kill.disconnected)
    const close = await removeProvider(fleet, observers, {
      reason: 'left',
      end: ({ child }) => child.ask('close'),
    })
    closed.push(...close.removed)
  }
  await fleet.end()
  return [
    timesRow(`${nodes} nodes: kill -9 → no longer returned on the others`, killed, budgets.killed),
    // No node can be faster: the kernel ends the process, and libp2p closes the connection.
    timesRow('… kill -9 → libp2p reports the closed connection', disconnected),
    await plainKill(nodes, rounds),
    timesRow(`${nodes} nodes: close → no longer returned on the others`, closed, budgets.closed),
    await plainGossip(nodes),
  ]
}

interface Delays {
  readonly removed: number[]
  /** Only observers that had a connection to the provider. */
  readonly disconnected: number[]
}

/** Starts a provider and ends it. Returns the delays at the observers, in ms. */
async function removeProvider(
  fleet: Fleet<WorkerCommands>,
  observers: readonly Worker[],
  { reason, end }: { readonly reason: string; readonly end: (provider: Worker) => Promise<number> },
): Promise<Delays> {
  const join = [observers[0]?.address ?? '']
  const provider = await startWorker(fleet, 'provider', { join }, 'events')
  await provider.child.ask('register', 'provided')
  await untilConnected([...observers, provider])
  for (const { child } of observers) {
    await until(() => child.ask('found', 'provided'), { what: 'lookups return the service' })
    await child.ask('takeSeen')
  }
  // As with plain libp2p: the work for the new connections ends first.
  await setTimeout(QUIET_MS)
  const at = await end(provider)
  await setTimeout(QUIET_MS)
  const delays: Delays = { removed: [], disconnected: [] }
  for (const { child } of observers) {
    await until(async () => !(await child.ask('found', 'provided')), { what: 'the service is removed' })
    const seen = await child.ask('takeSeen')
    expectEqual('number of events', seen.length, 1)
    expectEqual('reason of service_down', seen[0]?.reason, reason)
    expectEqual('lookup result during service_down', seen[0]?.found, false)
    delays.removed.push((seen[0]?.at ?? NaN) - at)
    const disconnectedAt = (await child.ask('disconnectedAt')) ?? 0
    if (disconnectedAt > at) delays.disconnected.push(disconnectedAt - at)
  }
  await provider.child.kill()
  return delays
}
