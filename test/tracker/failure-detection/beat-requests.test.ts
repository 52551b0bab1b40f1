import { expect, test, vi } from 'vitest'
import { BeatRequests } from '../../../src/tracker/failure-detection/beat-requests.ts'
import { RepairQueue } from '../../../src/tracker/gossip/repair-queue.ts'
import { encodeBeatRequest } from '../../../src/wire/gossip.ts'
import { DOWN_MS, largeCluster } from './parts.ts'

function setUp() {
  const { clock, options, membership, load } = largeCluster(40)
  const broadcaster = { send: vi.fn(), beatAtRandomWithin: vi.fn() }
  const ports = { load, broadcaster, queue: new RepairQueue(options), lastHintAt: () => -Infinity }
  return { clock, load, requests: new BeatRequests(options, membership, ports), ...broadcaster }
}

test.each([
  [1, 80, 'urgent'],
  [2, 160, 'plain'],
])('with a stretch of %i, a beat request is answered within %i ms: %s', (stretch, withinMs, kind) => {
  const { load, requests, beatAtRandomWithin } = setUp()
  load.stretch = stretch
  requests.receive('n0')
  expect(beatAtRandomWithin.mock.calls).toEqual([[withinMs, kind]])
})

test('a request is repeated only after a third of the down period', async () => {
  const { clock, requests, send } = setUp()
  for (const ms of [0, DOWN_MS / 3 - 1, 1]) {
    await clock.advance(ms)
    requests.send()
  }
  expect(send.mock.calls).toEqual([[encodeBeatRequest()], [encodeBeatRequest()]])
})
