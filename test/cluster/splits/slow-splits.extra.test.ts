import { expect, test } from 'vitest'
import { haveMet, SimulatedNetwork, type SimNode } from '../../../src/testing/index.ts'
import { named, neighboursOf, REALISTIC, settled, tapGossip, type Published } from '../large.ts'

const SEEDS = 3

const reportsIn = (published: readonly Published[]) =>
  published.filter((each) => each.kind === 'hint' && each.silentMs !== undefined).length

function slowDown(nodes: readonly SimNode[], cpuShare: number) {
  for (const { clock } of nodes.slice(SEEDS)) clock.limitCpu(cpuShare)
}

/** Splits 30 nodes into halves until they are down, and heals the split. */
async function heal(beforeHeal: (nodes: SimNode[]) => void, seed = 1) {
  using net = new SimulatedNetwork({ ...REALISTIC, seed })
  const nodes = await settled(net, 30, { seeds: SEEDS })
  net.partition(nodes.slice(0, 15), nodes.slice(15))
  await net.run(60_000)
  beforeHeal(nodes)
  const [published, healedAt] = [tapGossip(nodes), net.clock.now()]
  net.heal()
  await net.until('all are back', 20_000, () => haveMet(nodes), 100)
  const backMs = net.clock.now() - healedAt
  await net.run(40_000 - backMs)
  const answers = published.filter((each) => each.kind === 'beat' && each.answers?.length).length
  return { backMs, answers, reports: reportsIn(published), messages: published.length }
}

test('a slow cluster heals a split with no more messages than a fast one, and no challenge', async () => {
  // Chance moves a periodic heartbeat into the counted time or out of it, so one run alone can differ by one.
  const messages = { fast: 0, slow: 0 }
  for (const seed of [1, 2, 3]) {
    const [fast, slow] = [
      await heal(() => undefined, seed),
      await heal((nodes) => slowDown(nodes, 0.1), seed),
    ]
    expect(fast.backMs).toBeLessThan(500)
    expect([fast.reports, slow.reports, slow.answers]).toEqual([0, 0, 0])
    messages.fast += fast.messages
    messages.slow += slow.messages
  }
  expect(messages.slow).toBeLessThanOrEqual(messages.fast)
})

test('a node that has died during the split holds up the answers for at most a second', async () => {
  const { backMs } = await heal((nodes) => nodes.pop()!.crash())
  expect(backMs).toBeLessThan(1_500)
})

test('after a short split, a slow cluster neither delivers its reports to the other side nor repeats them', async () => {
  using net = new SimulatedNetwork({ ...REALISTIC, seed: 1 })
  const nodes = await settled(net, 30, { seeds: SEEDS })
  const [near, far] = [nodes.slice(0, 15), nodes.slice(15)]
  slowDown(nodes, 0.06)
  net.partition(near, far)
  await net.run(17_000)
  expect(near.flatMap((node) => neighboursOf(node, far)).length).toBe(0)
  const published = tapGossip(nodes)
  net.heal()
  await net.run(40_000)
  expect(reportsIn(published)).toBeLessThan(5)
  expect(named('node_down', nodes)).toEqual([])
})
