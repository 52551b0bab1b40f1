import { expect, test } from 'vitest'
import { Bandwidth } from '../../src/testing/bandwidth.ts'
import { VirtualClock } from '../../src/testing/index.ts'
import { GossipQueue } from '../../src/transports/shared/gossip-queue.ts'

function setUp(bytesPerSecond: number, roundTripMs = 20) {
  const clock = new VirtualClock()
  const bandwidth = new Bandwidth()
  const link = {
    bytesPerSecond,
    /** When the neighbour reads what has arrived at this time. */
    readsAt: (at: number) => at,
    drained: () => Promise.resolve(),
    /** The neighbour writes too. */
    isHeard: false,
    receipts: 0,
    sent: [] as number[],
    /** The longest time that the link held a message, and that from `add` until the neighbour read it. */
    heldMs: 0,
    delayMs: 0,
  }
  const carry = (bytes: number) =>
    bandwidth.delayMs({ payload: new Uint8Array(bytes) } as never, link.bytesPerSecond, clock.now())
  const queue = new GossipQueue<{ number: number; bytes: number; at: number }>(clock, {
    send: ({ number, bytes, at }) => {
      const ms = carry(bytes)
      link.sent.push(number)
      link.heldMs = Math.max(link.heldMs, ms)
      link.delayMs = Math.max(link.delayMs, link.readsAt(clock.now() + ms) - at)
    },
    drained: () => link.drained(),
    askReceipt: () => {
      link.receipts++
      const ms = link.readsAt(clock.now() + carry(0)) + roundTripMs - clock.now()
      return new Promise<void>((resolve) => clock.setTimer(resolve, ms))
    },
  })
  let count = 0
  /** Adds so many messages, one in each `everyMs`. */
  const write = async (messages: number, bytes: number, everyMs: number) => {
    for (let n = 0; n < messages; n++) {
      queue.add({ number: count++, bytes, at: clock.now() }, bytes)
      if (link.isHeard) queue.heard()
      if (everyMs > 0) await clock.advance(everyMs)
    }
  }
  return { clock, queue, link, write }
}

const upTo = (count: number) => Array.from({ length: count }, (_, n) => n)

test('a fast link gets a sudden burst of 8 MB whole and in order', async () => {
  const { clock, link, write } = setUp(100e6)
  await write(32, 250_000, 0)
  await clock.advance(1_000)
  expect(link.sent).toEqual(upTo(32))
})

test('a busy fast link needs one receipt a second, and delays nothing', async () => {
  const { link, write } = setUp(100e6)
  link.isHeard = true
  await write(1_200, 2_000, 50)
  expect(link.sent).toHaveLength(1_200)
  expect(link.receipts).toBeLessThanOrEqual(64)
  expect(link.delayMs).toBeLessThan(1)
})

test('small messages and the first 8 KiB need no receipt', async () => {
  const { link, write } = setUp(100e6)
  await write(1_000, 256, 100)
  await write(8, 1_024, 100)
  expect([link.sent.length, link.receipts]).toEqual([1_008, 0])
})

test.each([false, true])(
  'a slow link holds a few seconds of gossip, and all small messages pass (the neighbour writes: %s)',
  async (isHeard) => {
    const { clock, link, write } = setUp(16_000)
    link.isHeard = isHeard
    await write(1_200, 2_000, 50)
    expect(link.heldMs).toBeLessThan(2_500)
    expect(link.delayMs).toBeLessThan(isHeard ? 5_000 : 10_000)
    await write(1, 150, 0)
    await clock.advance(1_000)
    expect(link.sent.at(-1)).toBe(1_200)
  },
)

test('a link that was fast holds no more than the writes of a few seconds', async () => {
  const { link, write } = setUp(100e6)
  await write(200, 1_000, 50)
  link.bytesPerSecond = 16_000
  await write(1_200, 2_000, 50)
  expect(link.heldMs).toBeLessThan(5_000)
  link.heldMs = 0
  await write(200, 2_000, 50)
  expect(link.heldMs).toBeLessThan(2_000)
})

test('a link that stays full gets one beat in four seconds', async () => {
  const { queue, link, write } = setUp(2_000)
  queue.measured(20)
  link.isHeard = true
  await write(40, 2_000, 250)
  link.sent.length = 0
  await write(32, 2_000, 250)
  expect(link.sent).toHaveLength(2)
})

/** Writes 10 kB a second over a fast link, which then loses all packets for 2.5 s. Returns how many beats were dropped. */
async function outage({ clock, link, write }: ReturnType<typeof setUp>, thenMs: number, lateMs = 0) {
  const [endsAt, before] = [clock.now() + 2_500, link.sent.length]
  link.readsAt = (at) => Math.max(at, endsAt) + (at < endsAt + 500 ? lateMs : 0)
  await write(25 + thenMs / 100, 1_000, 100)
  return 25 + thenMs / 100 - (link.sent.length - before)
}

test.each([
  [0, 500],
  [300, 2_000],
])(
  'after a short outage, a fast link whose first answer is %i ms late rests for at most %i ms',
  async (lateMs, ms) => {
    const setup = setUp(100e6)
    setup.link.isHeard = true
    await setup.write(100, 1_000, 100)
    for (let round = 0; round < 2; round++) {
      expect(await outage(setup, ms, lateMs)).toBeGreaterThan(0)
      setup.link.sent.length = 0
      await setup.write(250, 1_000, 100)
      expect(setup.link.sent).toHaveLength(250)
    }
  },
)

test('a link that is found full twice in a row rests for 20 s, although it is quick while it rests', async () => {
  const setup = setUp(100e6)
  const { link, write } = setup
  link.isHeard = true
  await write(100, 1_000, 100)
  await outage(setup, 5_000)
  await outage(setup, 2_000)
  link.sent.length = 0
  await write(160, 1_000, 100)
  expect(link.sent).toHaveLength(4)
  await write(30, 1_000, 100)
  link.sent.length = 0
  await write(50, 1_000, 100)
  expect(link.sent).toHaveLength(50)
})

test.each([
  [2_000, 12_000, 1_500],
  [2_000, 40_000, 500],
  [2_000, 1_000, 20],
  [4_000, 36_000, 1_500],
  [10_000, 250_000, 1_500],
])(
  'a neighbour with jobs of %i ms misses no beat of %i bytes in each %i ms',
  async (jobMs, bytes, everyMs) => {
    const { clock, link, write } = setUp(100e6)
    await write(6_000 / everyMs, bytes, everyMs)
    link.readsAt = (at) => Math.ceil(at / jobMs) * jobMs
    await write(60_000 / everyMs, bytes, everyMs)
    await clock.advance(2 * jobMs)
    expect(link.sent).toEqual(upTo(66_000 / everyMs))
    expect(link.delayMs).toBeLessThanOrEqual(2 * jobMs + 100)
  },
)

test('at most 8 MiB wait for a neighbour that reads nothing', async () => {
  const { queue, link, write } = setUp(100e6)
  link.readsAt = () => 1e9
  await write(100, 250_000, 1_000)
  queue.flush()
  expect(link.sent.length).toBeLessThan(38)
  expect(link.sent.at(-1)).toBe(99)
})

test('a small message keeps its place for a second, and then overtakes', async () => {
  const { clock, link, write } = setUp(1_000)
  await write(3, 40_000, 0)
  await write(1, 100, 999)
  expect(link.sent).toEqual([0, 1])
  await clock.advance(1)
  expect(link.sent).toEqual([0, 1, 3])
})

test('a receipt is requested only when the messages before it have left, and no beat passes it', async () => {
  const { clock, link, write } = setUp(100e6)
  await write(1, 9_000, 100)
  let drain = () => {}
  link.drained = () => new Promise((resolve) => (drain = resolve))
  link.receipts = 0
  await write(2, 30_000, 100)
  expect([link.sent, link.receipts]).toEqual([[0, 1], 0])
  drain()
  await clock.advance(1)
  expect([link.sent, link.receipts]).toEqual([[0, 1, 2], 1])
})

test('flush sends what waits', async () => {
  const { queue, link, write } = setUp(1_000)
  await write(5, 40_000, 0)
  expect(link.sent).toEqual([0])
  queue.flush()
  expect(link.sent).toEqual(upTo(5))
})

test.each([300, 1_200])('a fast link with a round trip of %i ms is not taken for a full one', async (ms) => {
  const { clock, link, write } = setUp(100e6, ms)
  link.isHeard = true
  await write(600, 2_000, 50)
  await clock.advance(2_000)
  expect(link.sent).toEqual(upTo(600))
})

test('a long link whose TCP starts slowly is not taken for a full one', async () => {
  const { clock, queue, link, write } = setUp(18_000, 800)
  queue.measured(800)
  link.isHeard = true
  for (let round = 0; round < 25; round++) {
    await write(8, 10_000, 100)
    link.bytesPerSecond *= 2
  }
  await clock.advance(2_000)
  expect([link.sent, queue.isLinkFull]).toEqual([upTo(200), false])
})

test('a link that delivers one receipt after the other is full, although its reader writes nothing', async () => {
  const { queue, write } = setUp(8_000)
  queue.measured(20)
  await write(100, 3_000, 100)
  expect(queue.isLinkFull).toBe(true)
})

test('a link whose round trip grows to 800 ms is not taken for a full one', async () => {
  const { clock, queue, link, write } = setUp(100e6, 800)
  queue.measured(10)
  link.isHeard = true
  await write(600, 1_000, 100)
  await write(300, 8_000, 100)
  await clock.advance(2_000)
  expect(link.sent).toEqual(upTo(900))
})

test('a fast link needs no rest after its reader has stopped reading for a while', async () => {
  const { clock, queue, link, write } = setUp(100e6)
  link.isHeard = true
  await write(100, 20_000, 50)
  const resumesAt = clock.now() + 8_000
  link.readsAt = (at) => Math.max(at, resumesAt)
  await write(170, 20_000, 50)
  expect(link.sent.length).toBeLessThan(270)
  link.sent.length = 0
  await write(20, 20_000, 50)
  expect([link.sent.length, queue.isLinkFull]).toEqual([20, false])
})

test('no more than 32 receipts are open', async () => {
  const { link, write } = setUp(100e6)
  await write(100, 200_000, 50)
  link.readsAt = () => 1e9
  link.receipts = 0
  await write(100, 40_000, 10)
  expect(link.receipts).toBe(32)
})
