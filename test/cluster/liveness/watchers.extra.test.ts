import { expect, test } from 'vitest'
import { cluster, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { decodeProbeMessage } from '../../../src/wire/probe-message.ts'
import { onSeeds } from '../scenario.ts'

/** Real ids are random, so their order says nothing about who is a seed. */
async function calmCluster(net: SimulatedNetwork, size: number) {
  const names = Array.from({ length: size }, () => `n${Math.floor(net.random.next() * 1e9)}`)
  const nodes = await cluster(size, { net, names, formWithinMs: 60_000 })
  await net.run(90_000)
  return nodes
}

test('in a sparse cluster, each node that hangs is suspected after a probe period and three time-outs', async () => {
  await onSeeds(2, { realistic: true, record: ['node_suspected'] }, async (net) => {
    const nodes = await calmCluster(net, 20)
    for (const hung of nodes) {
      for (const node of nodes) node.forgetEvents()
      hung.stall(4_100)
      await net.run(4_050)
      const suspected = nodes.flatMap((node) => node.events('node_suspected').map(({ about }) => about))
      expect(suspected).toContain(hung.id)
      await net.run(35_000)
    }
  })
})

test('a watched link has one ping in a probe period, also if the watcher has a shorter period', async () => {
  await onSeeds(3, { realistic: true }, async (net) => {
    const nodes = await cluster(4, { net, each: (at) => ({ probePeriodMs: at === 0 ? 200 : 2_000 }) })
    net.limitLinks(nodes.slice(1).map((spoke) => [nodes[0], spoke]))
    await net.run(120_000)
    let pings = 0
    net.tap(({ kind, payload }) => {
      if (kind === 'probe' && payload !== undefined && decodeProbeMessage(payload).kind === 'ping') pings++
    })
    await net.run(60_000)
    expect(pings).toBeLessThan(60_000 / (0.75 * 200) + (2 * 60_000) / (0.75 * 2_000))
  })
})
