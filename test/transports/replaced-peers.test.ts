import { expect, test } from 'vitest'
import { NO_LOAD } from '../../src/base/time/load.ts'
import { SeededRandom, VirtualClock } from '../../src/testing/index.ts'
import { DialScheduler } from '../../src/transports/shared/dial-scheduler.ts'
import { DIAL_DEFAULTS, FIRST_BACKOFF_MS } from '../../src/transports/shared/settings.ts'

/** The longest wait before a first dial: that for a peer with a lower id, and a quarter of a second for each of 20 peers. */
const WAIT_MS = 2_000 + 5_000

test.each([200, 1_000, 30_000])(
  'a dead peer is replaced at the latest after eight failed dials, with a maxBackoffMs of %i',
  async (maxBackoffMs) => {
    for (let seed = 1; seed <= 20; seed++) {
      const clock = new VirtualClock()
      const [neighbours, dead] = [new Set<string>(), new Set<string>()]
      const scheduler: DialScheduler = new DialScheduler({
        ...DIAL_DEFAULTS,
        id: 'z',
        clock,
        random: new SeededRandom(seed),
        firstBackoffMs: FIRST_BACKOFF_MS,
        maxBackoffMs,
        load: () => NO_LOAD,
        isConnected: (peer) => neighbours.has(peer),
        wasConnected: (peer) => neighbours.has(peer) || dead.has(peer),
        hasNeighbours: () => neighbours.size > 0,
        seedsOf: () => [],
        resized: () => undefined,
        seedsChanged: () => undefined,
        dialPeer(peer) {
          if (dead.has(peer.where)) return Promise.resolve({ outcome: 'failed' })
          neighbours.add(peer.where)
          scheduler.connected([peer], neighbours.size === 1)
          return Promise.resolve({ outcome: 'settled' })
        },
      })
      for (let peer = 0; peer < 20; peer++) scheduler.learn(`p${peer}`)
      await clock.advance(30_000)
      const lost = [...neighbours][0]
      dead.add(lost)
      neighbours.delete(lost)
      scheduler.disconnected([scheduler.peer(lost)!], true)
      await clock.advance(WAIT_MS + 7 * maxBackoffMs + WAIT_MS)
      expect(neighbours.size, `seed ${seed}`).toBe(DIAL_DEFAULTS.largeDegree)
    }
  },
)
