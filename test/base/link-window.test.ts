import { expect, test } from 'vitest'
import { VirtualClock } from '../../src/testing/index.ts'
import { LinkWindow } from '../../src/base/link-window.ts'

function setUp() {
  const clock = new VirtualClock()
  let receiptMs = 0
  const window = new LinkWindow(
    clock,
    () => new Promise<void>((resolve) => clock.setTimer(resolve, receiptMs)),
    {
      firstBytes: 64_000,
      leastBytes: 10_000,
      queueMs: 200,
    },
  )
  /** Writes so many bytes, and gets their receipt after `ms`. Resolves with the size of the window. */
  const confirm = async (bytes: number, ms: number) => {
    receiptMs = ms
    window.wrote(bytes)
    void window.ask()
    expect(window.openReceipts.size).toBe(1)
    await clock.advance(ms)
    return window.bytes
  }
  return { window, confirm }
}

test('late receipts halve the window, down to its least size', async () => {
  const { confirm } = setUp()
  await confirm(0, 20)
  const sizes = []
  for (let count = 0; count < 4; count++) sizes.push(await confirm(1_000, 150))
  expect(sizes).toEqual([32_000, 16_000, 10_000, 10_000])
})

test('a receipt with no data before it shows the round trip, and leaves the window as it is', async () => {
  const { window, confirm } = setUp()
  expect([await confirm(0, 300), window.roundTripMs]).toEqual([64_000, 300])
})

test('a receipt for data can only lower a known round trip', async () => {
  const { window, confirm } = setUp()
  await confirm(1_000, 500)
  expect(window.roundTripMs).toBe(0)
  await confirm(0, 300)
  await confirm(1_000, 100)
  expect(window.roundTripMs).toBe(100)
})

test('the first receipt raises the window to four times what it confirms', async () => {
  const { window, confirm } = setUp()
  window.measured(10)
  expect(await confirm(50_000, 10)).toBe(200_000)
})
