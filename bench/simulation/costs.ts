import type { SimNode, SimulatedNetwork, Traffic } from '../../src/testing/index.ts'
import { form, networkFor, type Row } from './cluster.ts'

/** Heartbeats of an idle node become rarer. In a large cluster that takes ten minutes. */
const SETTLE_MS = 700_000
/** Longer than the longest time between two heartbeats, which is five minutes. */
const IDLE_MS = 400_000
/** Changes while every node changes a service each second. Each one reaches every node several times. */
const MAX_CHANGES = 1_500

function sum(traffic: Traffic, field: 'messages' | 'bytes'): number {
  const { gossip, sync, probe, control } = traffic
  return gossip[field] + sync[field] + probe[field] + control[field]
}

/** What one node costs per second. */
interface Cost {
  readonly messages: number
  readonly probes: number
  readonly bytes: number
}

const printCost = ({ messages, bytes }: Cost): string =>
  `${messages.toFixed(0)} messages, ${(bytes / 1_000).toFixed(1)} kB`

/** Runs for so many ms. Returns what one node costs per second. */
async function costOf(
  net: SimulatedNetwork,
  nodes: readonly SimNode[],
  measuredMs: number,
  everySecond = (): void => undefined,
): Promise<Cost> {
  const before = net.traffic
  for (let ms = 0; ms < measuredMs; ms += 1_000) {
    everySecond()
    await net.run(1_000)
  }
  const perSecond = (total: number): number => total / ((nodes.length * measuredMs) / 1_000)
  return {
    messages: perSecond(sum(net.traffic, 'messages') - sum(before, 'messages')),
    probes: perSecond(net.traffic.probe.messages - before.probe.messages),
    bytes: perSecond(sum(net.traffic, 'bytes') - sum(before, 'bytes')),
  }
}

/** Measures what one node costs while all are idle, and while each changes a service every second. */
export async function measureCosts(size: number): Promise<Row> {
  using net = networkFor(size)
  const { nodes, registrations } = await form(net, size)
  await net.run(SETTLE_MS)
  const idle = await costOf(net, nodes, IDLE_MS)
  let change = 0
  const busyMs = 1_000 * Math.min(60, Math.ceil(MAX_CHANGES / size))
  const busy = await costOf(net, nodes, busyMs, () => {
    change++
    for (const registration of registrations) registration.update({ metadata: { change } })
  })
  return {
    'idle, per node and second': printCost(idle),
    'probe messages': idle.probes.toFixed(1),
    'one change per second': printCost(busy),
  }
}
