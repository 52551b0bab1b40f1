import { expect, test } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import { SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { DialScheduler } from '../../../src/transports/shared/dial-scheduler.ts'

const BACKOFF_MS = 30_000
const PEERS = Array.from({ length: 20 }, (_, at) => `p${at}`)

/** A node that can dial only the peers in `open`. All 20 have failed, and it was never connected to one. */
async function behindFirewall() {
  const clock = new VirtualClock()
  const [open, connected, dialled] = [new Set<string>(), new Set<string>(), new Array<string>()]
  const scheduler: DialScheduler = new DialScheduler({
    id: 'a',
    clock,
    random: new SeededRandom(1),
    firstBackoffMs: 500,
    maxBackoffMs: BACKOFF_MS,
    fullMeshNodes: 8,
    largeDegree: 4,
    load: () => NO_LOAD,
    isConnected: (peer) => connected.has(peer),
    wasConnected: (peer) => connected.has(peer),
    hasNeighbours: () => true,
    seedsOf: () => [],
    resized: () => {},
    seedsChanged: () => undefined,
    dialPeer(target) {
      dialled.push(target.where)
      if (!open.has(target.where)) return Promise.resolve({ outcome: 'failed' })
      connected.add(target.where)
      scheduler.connected([target], false)
      return Promise.resolve({ outcome: 'settled' })
    },
  })
  for (const peer of PEERS) scheduler.learn(peer)
  await clock.advance(4 * BACKOFF_MS)
  const failing = () => scheduler.dials(() => false).map(({ where }) => where)
  expect(failing()).toHaveLength(PEERS.length)
  dialled.length = 0
  return { clock, scheduler, open, dialled, failing }
}

test.each(['p0', 'p7', 'p19'])(
  'a failing peer is dialled again although all others stay blocked: %s',
  async (peer) => {
    const { clock, open, failing } = await behindFirewall()
    open.add(peer)
    await clock.advance(PEERS.length * BACKOFF_MS)
    expect(failing().sort()).toEqual(PEERS.filter((each) => each !== peer).sort())
  },
)

test('the peers without a place share about one dial in each back-off', async () => {
  const { clock, dialled } = await behindFirewall()
  await clock.advance(3 * BACKOFF_MS)
  // The seven that have a place are dialled at their own pace.
  expect(new Set(dialled).size).toBeLessThanOrEqual(7 + 5)
  await clock.advance(13 * BACKOFF_MS)
  expect(new Set(dialled).size).toBe(PEERS.length)
})

test('when one works again, the others wait only for their own back-off', async () => {
  const { clock, open, failing } = await behindFirewall()
  for (const peer of PEERS) open.add(peer)
  await clock.advance(5 * BACKOFF_MS)
  expect(failing()).toEqual([])
})

test('a peer that is forgotten gets no turn', async () => {
  const { clock, scheduler, dialled } = await behindFirewall()
  for (const peer of PEERS) scheduler.forget(peer)
  await clock.advance(4 * BACKOFF_MS)
  expect(dialled).toEqual([])
})
