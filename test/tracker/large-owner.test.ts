import { expect, onTestFinished, test } from 'vitest'
import type { Json } from '../../src/core/json.ts'
import { Replica } from '../../src/core/replica.ts'
import { Writer } from '../../src/core/writer.ts'
import { cluster, simulate, type SimNode } from '../../src/testing/index.ts'
import { Monitor } from '../../src/tracker/monitors/monitor.ts'

test('the log of a large owner reaches back further than maxLogWrites', () => {
  const replica = new Replica<number>(16)
  const writer = new Writer(replica, 'owner', 1)
  for (let key = 0; key < 4_000; key++)
    writer.write([{ kind: 'put', ref: undefined, topic: 'room', key: String(key), meta: 0 }])
  const state = replica.state('owner')
  expect(state?.frameSince({ incarnation: 1, version: 3_400 }).from).toBe(3_400)
  expect(state?.logLength).toBeLessThan(2_000)
})

/** Tracks 100 users every 25 ms. Returns the number of beats, and of those that the peer could not apply. */
async function fill(count: number, metaOf: (user: number) => Json) {
  const result = { beats: 0, gaps: 0 }
  await simulate({ seed: 1, record: [] }, async (net) => {
    const [peer, chat] = (await cluster(2, { net })) as [SimNode, SimNode]
    await net.run(5_000)
    const monitor = new Monitor()
    onTestFinished(() => monitor.close())
    const beatsBefore = chat.tracker.diagnostics().self.beat
    const gapsBefore = peer.tracker.diagnostics().gaps
    for (let user = 0; user < count; user++) {
      chat.tracker.track(monitor, 'room', `user-${user}`, metaOf(user))
      if (user % 100 === 99) await net.run(25)
    }
    await net.until('the peer has all', 3_000, () => peer.tracker.count('room') === count)
    result.beats = chat.tracker.diagnostics().self.beat - beatsBefore
    result.gaps = peer.tracker.diagnostics().gaps - gapsBefore
  })
  return result
}

test('a large owner sends fewer beats than one for 500 writes', async () => {
  const { beats, gaps } = await fill(40_000, () => 1)
  expect(beats).toBeLessThan(60)
  expect(gaps).toBe(0)
})

test('its beats still fit into a message if its metas are long', async () => {
  const { gaps } = await fill(20_000, (user) => `${user},`.repeat(60))
  expect(gaps).toBe(0)
})
