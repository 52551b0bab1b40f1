import { expect, test } from 'vitest'
import { NO_LOAD } from '../../src/base/time/load.ts'
import { SeededRandom, VirtualClock } from '../../src/testing/index.ts'
import { DialScheduler } from '../../src/transports/shared/dial-scheduler.ts'
import { DIAL_DEFAULTS, FIRST_BACKOFF_MS } from '../../src/transports/shared/settings.ts'

/** A node that has its seed, and waits for other newcomers that keep coming. */
async function waitingAmong(peers: number) {
  const clock = new VirtualClock()
  const dialled: string[] = []
  const scheduler = new DialScheduler({
    ...DIAL_DEFAULTS,
    id: 'a',
    clock,
    random: new SeededRandom(1),
    firstBackoffMs: FIRST_BACKOFF_MS,
    isConnected: (peer) => dialled.includes(peer),
    wasConnected: () => false,
    hasNeighbours: () => true,
    seedsOf: () => [],
    load: () => ({ ...NO_LOAD, untilCalmMs: 10_000 }),
    dialPeer: ({ where }) => {
      dialled.push(where)
      return Promise.resolve({ outcome: 'settled' })
    },
    resized: () => undefined,
    seedsChanged: () => undefined,
  })
  for (let at = 0; at < peers; at++) scheduler.learn(`p${at}`)
  await clock.advance(20_000)
  return { clock, scheduler, dialled }
}

test.each([
  [40, 0, 0],
  [40, 1, 1],
  [40, 10, 4],
  [6, 1, 0],
])(
  'when a node with %i peers sees %i leave, it makes %i of its postponed dials',
  async (peers, leaving, dials) => {
    const { clock, scheduler, dialled } = await waitingAmong(peers)
    for (let at = 0; at < leaving; at++) scheduler.forget(`p${at}`)
    await clock.advance(20_000)
    expect(dialled).toHaveLength(dials)
  },
)

test('a node saves up no dials from earlier goodbyes', async () => {
  const { clock, scheduler, dialled } = await waitingAmong(40)
  for (let at = 0; at < 10; at++) scheduler.forget(`p${at}`)
  await clock.advance(20_000)
  // New addresses ask for a dial, but are no reason to hurry.
  const peer = dialled.pop()!
  scheduler.learn(peer)
  await clock.advance(20_000)
  expect(dialled).toHaveLength(3)
})
