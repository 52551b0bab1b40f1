import { describe, expect, test } from 'vitest'
import { PROFILES } from '../../../src/node/profiles.ts'
import { cluster, type SimNode, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { decodeGossip, encodeBeatRequest } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { onSeeds, told, type Three } from '../scenario.ts'
import { beatOf, heartbeatOf, observer } from '../scripted.ts'

const isUpAt = (at: SimNode, node: SimNode) =>
  at.tracker.nodes().some(({ id, status }) => id === node.id && status === 'up')
const areAllUp = (nodes: SimNode[]) => nodes.every((at) => nodes.every((node) => isUpAt(at, node)))

/** Collects the different gossip messages from now on. */
function tapGossip(net: SimulatedNetwork) {
  const messages = new Map<string, ReturnType<typeof decodeGossip>>()
  net.tap(({ kind, payload }) => {
    if (kind === 'gossip' && payload !== undefined)
      messages.set(Buffer.from(payload).toString('base64'), decodeGossip(payload, WIRE_LIMITS))
  })
  return () => [...messages.values()]
}

describe.each(['local', 'lan', 'default'] as const)('with the profile %s, a paused relay', (profile) => {
  const { downPeriodMs } = PROFILES[profile]

  test.each([true, false])('brings back only a node that lives (it lives: %s)', async (lives) => {
    await onSeeds(10, { realistic: true }, async (net) => {
      const [relay, near, far] = (await cluster(3, { net, profile })) as Three
      net.limitLinks([
        [relay, near],
        [relay, far],
      ])
      await net.run(60_000)
      await net.until('all are up', 60_000, () => areAllUp([relay, near, far]))
      near.forgetEvents()
      relay.stall(1.25 * downPeriodMs)
      await net.run(0.1 * downPeriodMs)
      far.registry.register({ name: 'Late', version: '1.0.0' })
      far.tracker.flush()
      await net.run(0.05 * downPeriodMs)
      if (!lives) {
        net.isolate(far)
        far.crash()
      }
      await net.run(2 * downPeriodMs + 5_000)
      expect(told(near, far.id)).toEqual(lives ? ['node_down', 'node_up', 'service_up'] : ['node_down'])
    })
  })
})

test('a node at the end of a chain returns by a challenge, which is no reason to suspect it', async () => {
  await onSeeds(10, { realistic: true }, async (net) => {
    const nodes = await cluster(5, { net, profile: 'lan' })
    net.limitLinks(nodes.slice(1).map((node, at) => [nodes[at], node]))
    await net.run(60_000)
    const last = nodes.at(-1)!
    last.stall(8_000)
    await net.run(7_999)
    expect(nodes.filter((node) => isUpAt(node, last))).toEqual([last])
    for (const node of nodes) node.forgetEvents()
    const gossip = tapGossip(net)
    await net.until('it is back', 12_000, () => areAllUp(nodes))
    expect(gossip().some((message) => message.kind === 'beat' && message.answers !== undefined)).toBe(true)
    await net.run(4_000)
    expect(nodes.slice(0, -2).flatMap((node) => node.events('node_suspected'))).toEqual([])
  })
})

test('after a split, each node asks about the whole other side with about one message', async () => {
  await onSeeds(3, { realistic: true, record: [] }, async (net) => {
    const nodes = await cluster(24, { net })
    await net.run(60_000)
    net.partition(nodes.slice(0, 12), nodes.slice(12))
    await net.run(60_000)
    net.heal()
    const gossip = tapGossip(net)
    await net.until('all are up', 40_000, () => areAllUp(nodes), 100)
    await net.run(5_000)
    const challenges = gossip().filter(
      (message) => message.kind !== 'beat' && message.challenge !== undefined,
    )
    const answers = gossip().filter((message) => message.kind === 'beat' && message.answers !== undefined)
    expect(challenges.length).toBeLessThan(2 * 24)
    expect(answers.length).toBeLessThan(3 * 24)
  })
})

test('an answer to the challenge of another observer brings no node back', async () => {
  const { transport, clock, told: said } = await observer()
  transport.events.gossip('b', 'c', beatOf('b'))
  await clock.advance(32_000)
  said.length = 0
  transport.events.gossip('c', 'c', encodeBeatRequest(77))
  transport.events.gossip('b', 'c', heartbeatOf('b', { beat: 2, answers: [77] }))
  await clock.advance(100)
  expect(said).toEqual([])
  transport.events.gossip('b', 'c', heartbeatOf('b', { beat: 3, answers: [77, ...transport.challenges] }))
  expect(said).toEqual(['node_up b', 'service_up s'])
})

test('a member that sends challenges without end gets eight answers in a down period, and each is answered', async () => {
  const { transport, clock } = await observer()
  for (let challenge = 1; challenge <= 600; challenge++) {
    transport.events.gossip('c', 'c', encodeBeatRequest(challenge))
    await clock.advance(100)
  }
  await clock.advance(4_000)
  const answers = transport.published
    .map((bytes) => decodeGossip(bytes, WIRE_LIMITS))
    .flatMap((message) => (message.kind === 'beat' && message.answers !== undefined ? [message.answers] : []))
  expect(answers.flat()).toHaveLength(600)
  expect(answers.length).toBeLessThan(2 * (8 + 3) + 6)
})
