import { expect, test } from 'vitest'
import { Bandwidth } from '../../src/testing/bandwidth.ts'
import { VirtualClock } from '../../src/testing/index.ts'
import { GossipWindow } from '../../src/transports/shared/gossip-window.ts'

function setUp(bytesPerSecond: number, roundTripMs = 20) {
  const clock = new VirtualClock()
  const bandwidth = new Bandwidth()
  const link = { bytesPerSecond, pausedUntil: 0, receipts: 0, sent: [] as number[], worstMs: 0 }
  const carry = (bytes: number) =>
    Math.max(
      link.pausedUntil - clock.now(),
      bandwidth.delayMs({ payload: new Uint8Array(bytes) } as never, link.bytesPerSecond, clock.now()),
    )
  const window = new GossipWindow(clock, () => {
    link.receipts++
    return new Promise<void>((resolve) => clock.setTimer(resolve, roundTripMs + carry(0)))
  })
  let count = 0
  /** Adds so many messages, one in each `everyMs`. */
  const write = async (messages: number, bytes: number, everyMs: number) => {
    for (let n = 0; n < messages; n++) {
      const number = count++
      window.add(bytes, () => {
        link.sent.push(number)
        link.worstMs = Math.max(link.worstMs, carry(bytes))
      })
      if (everyMs > 0) await clock.advance(everyMs)
    }
  }
  return { clock, window, link, write }
}

const upTo = (count: number) => Array.from({ length: count }, (_, n) => n)

test('a fast link gets a sudden burst of 8 MB whole and in order', async () => {
  const { clock, link, write } = setUp(100e6)
  await write(32, 250_000, 0)
  await clock.advance(1_000)
  expect(link.sent).toEqual(upTo(32))
})

test('a busy fast link needs one receipt in two seconds', async () => {
  const { link, write } = setUp(100e6)
  await write(1_200, 2_000, 50)
  expect(link.sent).toHaveLength(1_200)
  expect(link.receipts).toBeLessThanOrEqual(32)
})

test('a link that becomes slow holds a few seconds of gossip, and all small messages pass', async () => {
  const { clock, link, write } = setUp(100e6)
  await write(100, 2_000, 50)
  link.bytesPerSecond = 16_000
  await write(1_200, 2_000, 50)
  expect(link.worstMs).toBeLessThan(8_000)
  expect(link.sent.length).toBeLessThan(600)
  await write(1, 150, 0)
  await clock.advance(2_000)
  expect(link.sent.at(-1)).toBe(1_300)
})

test('a peer that pauses for two seconds misses nothing', async () => {
  const { clock, link, write } = setUp(100e6)
  await write(100, 2_000, 50)
  link.pausedUntil = clock.now() + 2_000
  await write(200, 2_000, 50)
  expect(link.sent).toEqual(upTo(300))
})

test('flush sends what waits', async () => {
  const { window, link, write } = setUp(1_000)
  await write(5, 40_000, 0)
  expect(link.sent).toEqual([0, 1])
  window.flush()
  expect(link.sent).toEqual(upTo(5))
})

test('a fast link with a round trip of 1.2 s is not taken for a full one', async () => {
  const { clock, link, write } = setUp(100e6, 1_200)
  await write(600, 2_000, 50)
  await clock.advance(2_000)
  expect(link.sent).toEqual(upTo(600))
})
