import { expect, onTestFinished, test } from 'vitest'
import type { Write } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { beatOf, observer } from '../../cluster/scripted.ts'
import { MINUTE_MS } from './lever-cluster.ts'

const NODE: Write<Json> = {
  kind: 'put',
  version: 1,
  ref: 1,
  topic: '$node',
  key: 'b',
  meta: { addresses: ['/memory/b'], library: '1.0.0' },
}
const spec = { kind: 'out-of-service', service: 'Billing', reason: 'test', forMs: 10 * MINUTE_MS }
const ORDER: Write<Json> = {
  ...NODE,
  version: 2,
  ref: 2,
  topic: '$lever',
  key: '0000000a',
  meta: { spec, at: 1, writtenAt: new VirtualClock().wallNow(), leftMs: 10 * MINUTE_MS },
}
const PULL = beatOf('b', { writes: [NODE, ORDER] })

/** A node that obeys `b`. `deliver` plays a member that passes on messages that `b` has signed. */
async function start() {
  const { registry, transport, clock } = await observer({ administrators: ['b'] })
  onTestFinished(() => void registry.close())
  const deliver = (message: Uint8Array): number => {
    transport.events.gossip('b', 'liar', message)
    return registry.levers.list().length
  }
  return { registry, clock, deliver }
}

test.each([
  [
    'its release',
    beatOf('b', { beat: 2, from: 2, to: 3, writes: [{ kind: 'remove', version: 3, ref: 2 }] }, [NODE]),
  ],
  ['a restart of its author', beatOf('b', { incarnation: 2_000, to: 1, writes: [NODE] })],
])('J2 J4: a signed order that is sent again after %s moves nothing', async (_, end) => {
  const { deliver } = await start()
  expect([PULL, end, PULL].map(deliver)).toEqual([1, 0, 0])
})

test('L4: a signed order that is sent again after its time, and after a purge, moves nothing', async () => {
  const { deliver, clock, registry } = await start()
  expect(deliver(PULL)).toBe(1)
  await clock.advance(30 * MINUTE_MS)
  expect(registry.nodes()).toHaveLength(1)
  expect([PULL, beatOf('b', { beat: 2, writes: [NODE, ORDER] })].map(deliver)).toEqual([0, 0])
  expect(registry.nodes()).toMatchObject([{}, { status: 'up' }])
})

test.each([
  ['after its time', 11 * MINUTE_MS],
  ['more than a minute after it was written', MINUTE_MS + 1],
])('L6: a signed order that a node first sees %s moves nothing, and is reported', async (_, laterMs) => {
  const { deliver, clock, registry } = await start()
  await clock.advance(laterMs)
  const events: string[] = []
  registry
    .on('lever_pulled', () => events.push('pulled'))
    .on('lever_rejected', ({ message }) => events.push(message))
  deliver(PULL)
  await clock.advance(10_000)
  expect(events).toEqual([expect.stringContaining('it seems old')])
})
