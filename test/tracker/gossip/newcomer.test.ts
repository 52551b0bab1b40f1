import { expect, onTestFinished, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/index.ts'
import { service } from '../../cluster/scenario.ts'
import { observer } from '../../cluster/scripted.ts'
import { decodeGossip, encodeBeatRequest, encodeHint } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'

/** A node with a pending write, whose first neighbour never opens a sync. A slow one blocks for 1 s, 200 ms after they connect. */
async function newcomer({ isSlow, flush = 'period' }: { isSlow: boolean; flush?: 'period' | 'eager' }) {
  const clock = new VirtualClock()
  const own = clock.node()
  const { registry, transport } = await observer({ clock: own, flush })
  onTestFinished(() => own.kill())
  await clock.advance(1_000)
  transport.peers = ['b']
  transport.events.connected('b')
  transport.published.length = 0
  await clock.advance(200)
  registry.register(service('web'))
  if (isSlow) own.stall(1_000)
  const beats = () =>
    transport.published.filter((bytes) => decodeGossip(bytes, WIRE_LIMITS).kind === 'beat').length
  /** @param stepMs - the event loop blocks again and again for so long */
  const run = async (steps: number, stepMs = 0) => {
    for (let step = 0; step < steps; step++) {
      own.stall(stepMs)
      await clock.advance(2_000)
    }
  }
  return { registry, transport, beats, run }
}

test('a newcomer without load does not wait for its first sync', async () => {
  const { beats, run } = await newcomer({ isSlow: false })
  await run(1)
  expect(beats()).toBeGreaterThan(0)
})

test('a slow newcomer waits for its first sync, but only for half the time of a heartbeat', async () => {
  const { beats, run } = await newcomer({ isSlow: true })
  await run(3, 2_000)
  expect(beats()).toBe(0)
  await run(1, 2_000)
  expect(beats()).toBeGreaterThan(0)
})

test('a slow newcomer still sends when the program flushes, and then holds back no change', async () => {
  const { registry, beats, run } = await newcomer({ isSlow: true })
  await run(1)
  expect(beats()).toBe(0)
  registry.tracker.flush()
  expect(beats()).toBe(1)
  await run(1, 2_000)
  expect(beats()).toBe(1)
  registry.register(service('other'))
  await run(1, 2_000)
  expect(beats()).toBe(2)
})

test('a slow newcomer still sends eager writes', async () => {
  const { registry, beats, run } = await newcomer({ isSlow: true, flush: 'eager' })
  await run(1)
  const before = beats()
  registry.register(service('other'))
  await run(1, 2_000)
  expect(beats()).toBe(before + 1)
})

test('a slow newcomer still answers a challenge', async () => {
  const { transport, beats, run } = await newcomer({ isSlow: true })
  await run(1)
  transport.events.gossip('b', 'b', encodeBeatRequest(7))
  await run(2, 2_000)
  expect(beats()).toBeGreaterThan(0)
})

test('a slow newcomer still answers a hint about itself', async () => {
  const { registry, transport, beats, run } = await newcomer({ isSlow: true })
  await run(1, 2_000)
  const { incarnation } = registry.diagnostics().self
  transport.events.gossip('b', 'b', encodeHint({ node: 'a', incarnation }))
  await run(1)
  expect(beats()).toBeGreaterThan(0)
})

test('a slow node without a neighbour keeps beating', async () => {
  const clock = new VirtualClock()
  const own = clock.node()
  const { registry, transport } = await observer({ clock: own })
  onTestFinished(() => own.kill())
  registry.register(service('web'))
  transport.published.length = 0
  own.stall(3_000)
  await clock.advance(4_000)
  expect(transport.published).not.toEqual([])
})
