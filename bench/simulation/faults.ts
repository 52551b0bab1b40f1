import { agree, form, networkFor, secondsUntil, type Row } from './cluster.ts'

/** Separates the split from the repairs after the deaths: one `downPeriodMs`. */
const PAUSE_MS = 30_000
const LOSSY_MS = 600_000

/** Measures how long a cluster takes to agree after its start, after deaths, after a split, and after its end. */
export async function measureFaults(size: number): Promise<Row> {
  using net = networkFor(size)
  const { nodes, formed } = await form(net, size)
  // At first, all nodes are connected only to the seeds.
  await net.run(PAUSE_MS)
  for (const node of nodes.splice(0, Math.ceil(size / 10))) node.crash()
  const gone = await secondsUntil(net, 'the dead are gone', () => agree(nodes))
  await net.run(PAUSE_MS)
  const half = Math.floor(nodes.length / 2)
  const [ones, others] = [nodes.slice(0, half), nodes.slice(half)]
  net.partition(ones, others)
  const split = await secondsUntil(net, 'each half sees only itself', () => agree(ones) && agree(others))
  net.heal()
  const healed = await secondsUntil(net, 'all see all again', () => agree(nodes))
  const connections = nodes.reduce((sum, { transport }) => sum + transport.neighbours().length, 0)
  return {
    formed,
    'a tenth killed → gone': gone,
    'half cut off → gone': split,
    'healed → back': healed,
    'connections then': (connections / nodes.length).toFixed(1),
  }
}

/**
 * Counts how often a node suspects or loses a healthy one within ten minutes, and the gossip that one node sends.
 * A false suspicion counts once for each node that has it.
 */
export async function measureLoss(size: number, percents: readonly number[]): Promise<Row> {
  const row: Row = {}
  for (const percent of percents) {
    using net = networkFor(size, percent / 100)
    const { nodes } = await form(net, size)
    for (const node of nodes) node.forgetEvents()
    const before = net.traffic.gossip.messages
    await net.run(LOSSY_MS)
    const gossip = (net.traffic.gossip.messages - before) / size / (LOSSY_MS / 1_000)
    const [suspected, down] = (['node_suspected', 'node_down'] as const).map((name) =>
      nodes.reduce((sum, node) => sum + node.events(name).length, 0),
    )
    const result = `${suspected} suspected, ${down} down, ${gossip.toFixed(0)} gossip/s`
    console.log(`  ${percent} % loss: ${result}`)
    row[`${percent} % loss`] = result
  }
  return row
}
