import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/index.ts'
import type { ResolvedTrackerOptions } from '../../../src/tracker/options.ts'
import type { Channel } from '../../../src/tracker/ports.ts'
import { Fetch, Fetches } from '../../../src/tracker/sync/fetches.ts'
import { TimedChannel } from '../../../src/tracker/sync/timed-channel.ts'
import { TrafficCounter } from '../../../src/tracker/traffic-counter.ts'
import type { OfferedHead } from '../../../src/wire/sync-message.ts'

function setUp() {
  const clock = new VirtualClock()
  const options: Partial<ResolvedTrackerOptions> = { clock, maxNodes: 9, probeTimeoutMs: 1_000 }
  const fetches = new Fetches(options as ResolvedTrackerOptions, () => 0)
  /** A peer offers the one owner. If it is asked for it, it sends bytes at this rate, and never a whole message. */
  const offer = (peer: string, bytesPerMs = 30, version = 1) => {
    const link = { bytesPerMs, isAborted: false }
    const channel: Partial<Channel> = {
      abort: () => void (link.isAborted = true),
      onProgress: function deliver(listener) {
        if (link.bytesPerMs > 0 && !link.isAborted) listener(100 * link.bytesPerMs, 'received')
        clock.setTimer(() => deliver(listener), 100)
      },
    }
    const { signal } = new AbortController()
    const fetch = new Fetch(
      peer,
      new TimedChannel(channel as Channel, clock, 5_000, signal, new TrafficCounter()),
    )
    const head = { owner: 'o', head: { incarnation: 1, version } } as OfferedHead
    const wants = fetches.assign(fetch, [{ owner: 'o', incarnation: 0, version: 0 }], [head])
    return Object.assign(link, { fetch, isAsked: wants.length > 0 })
  }
  return { clock, fetches, offer }
}

test('while bytes arrive, no other peer is asked, and one with later writes is asked afterwards', async () => {
  const { clock, offer } = setUp()
  const a = offer('a')
  await clock.advance(9_000)
  expect([a.isAborted, offer('b').isAsked, offer('c', 30, 2).isAsked]).toEqual([false, false, false])
  expect(a.fetch.successor).toBe('c')
})

test.each([
  [0, [true, false]],
  [30, [false, true]],
])(
  'a peer that stalls gets a substitute, and only one of both stays (it goes on with %d bytes per ms)',
  async (bytesPerMs, aborted) => {
    const { clock, offer } = setUp()
    const a = offer('a')
    await clock.advance(3_000)
    a.bytesPerMs = 0
    await clock.advance(600)
    const b = offer('b')
    a.bytesPerMs = bytesPerMs
    await clock.advance(6_000)
    expect(b.isAsked).toBe(true)
    expect([a.isAborted, b.isAborted]).toEqual(aborted)
  },
)

test.each([
  [30, true],
  [300, false],
])('after 10 s one other peer may try (%d bytes per ms, aborted: %s)', async (bytesPerMs, isAborted) => {
  const { clock, offer } = setUp()
  offer('a')
  await clock.advance(10_100)
  const b = offer('b', bytesPerMs)
  expect(offer('c').isAsked).toBe(false)
  await clock.advance(2_000)
  expect(b).toMatchObject({ isAsked: true, isAborted })
})

test('a peer cannot keep an owner by one new sync after the other', async () => {
  const { clock, fetches, offer } = setUp()
  const first = offer('a', 300)
  await clock.advance(9_000)
  fetches.release(first.fetch)
  offer('a', 300)
  await clock.advance(2_000)
  const b = offer('b')
  await clock.advance(2_000)
  expect(b).toMatchObject({ isAsked: true, isAborted: false })
})
