import { describe, expect, test } from 'vitest'
import { readAll } from '../../../src/base/option-table.ts'
import { DRAIN_OPTIONS, type DrainOptions } from '../../../src/registry/registration/drain-options.ts'
import { untilDrained } from '../../../src/registry/registration/drain.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import type { Timer } from '../../../src/base/time/clock.ts'
import { codeOf } from '../../wire/codes.ts'

/** Counts the timers that are pending. */
class CountingClock extends VirtualClock {
  timers = 0

  override setTimer(callback: () => void, ms: number): Timer {
    this.timers++
    let open = true
    const settle = (): void => {
      if (open) this.timers--
      open = false
    }
    const timer = super.setTimer(() => {
      settle()
      callback()
    }, ms)
    return {
      cancel() {
        settle()
        timer.cancel()
      },
    }
  }
}

/** Starts a drain on virtual time. `endedAt` is when it ends. */
function draining(options: DrainOptions) {
  const clock = new CountingClock()
  const over = new AbortController()
  const state: { endedAt: number | undefined; error: unknown } = { endedAt: undefined, error: undefined }
  const done = untilDrained(clock, options, over.signal)
    .catch((error: unknown) => (state.error = error))
    .then(() => (state.endedAt = clock.now()))
  return { clock, over, state, done }
}

describe('a drain', () => {
  test('takes exactly graceMs if `until` is not set', async () => {
    const { clock, state } = draining({ graceMs: 1_000 })
    const startedAt = clock.now()
    await clock.advance(999)
    expect(state.endedAt).toBeUndefined()
    await clock.advance(1)
    expect(state.endedAt).toBe(startedAt + 1_000)
    expect(clock.timers).toBe(0)
  })

  test('calls `until` even if graceMs leaves no time, because it may close a server', async () => {
    const aborted: boolean[] = []
    const { clock, state } = draining({
      graceMs: 0,
      until: (signal) => void aborted.push(signal.aborted),
    })
    await clock.advance(500)
    expect(state.endedAt).toBeDefined()
    expect(aborted).toEqual([true])
  })

  test('calls `until` once after settleMs, and ends when its promise resolves', async () => {
    const calledAt: number[] = []
    let finish: () => void = () => undefined
    const { clock, state } = draining({
      graceMs: 1_000,
      settleMs: 100,
      until: () => {
        calledAt.push(clock.now())
        return new Promise<void>((resolve) => (finish = resolve))
      },
    })
    const startedAt = clock.now()
    await clock.advance(99)
    expect(calledAt).toEqual([])
    await clock.advance(301)
    expect(calledAt).toEqual([startedAt + 100])
    expect(state.endedAt).toBeUndefined()
    finish()
    await clock.advance(0)
    expect(state.endedAt).toBe(startedAt + 400)
    expect(clock.timers).toBe(0)
  })

  test.each([
    [10_000, 40, 130],
    [10_000, 70, 200],
    [10_000, 300, 390],
    [360, 70, 180],
  ])(
    'with graceMs %i, settles for 100 ms, and longer if the process is blocked for %i ms at their end',
    async (graceMs, stallMs, atMs) => {
      const clock = new VirtualClock()
      await clock.advance(1_000)
      const node = clock.node()
      const calledAt: number[] = []
      const options = { graceMs, settleMs: 100, until: () => void calledAt.push(clock.now() - 1_000) }
      void untilDrained(node, options, new AbortController().signal)
      await clock.advance(90)
      node.stall(stallMs)
      await clock.advance(1_000)
      expect(calledAt).toEqual([atMs])
    },
  )

  test('ends after graceMs even if `until` has not ended, and aborts the signal of `until`', async () => {
    let untilSignal: AbortSignal | undefined
    const { clock, state } = draining({
      graceMs: 500,
      settleMs: 100,
      until: (signal) => {
        untilSignal = signal
        return new Promise(() => undefined)
      },
    })
    const startedAt = clock.now()
    await clock.advance(499)
    expect([state.endedAt, untilSignal?.aborted]).toEqual([undefined, false])
    await clock.advance(1)
    expect([state.endedAt, untilSignal?.aborted]).toEqual([startedAt + 500, true])
  })

  test('settles for at most half of graceMs, even if settleMs is longer', async () => {
    const { clock, state } = draining({ graceMs: 50, settleMs: 100, until: () => undefined })
    const startedAt = clock.now()
    await clock.advance(50)
    expect(state.endedAt).toBe(startedAt + 25)
  })

  test.each([
    [
      'throws',
      () => {
        throw new Error('broken')
      },
    ],
    ['rejects', () => Promise.reject(new Error('broken'))],
  ] as const)('rejects when `until` %s', async (_how, until) => {
    const { clock, state } = draining({ graceMs: 1_000, settleMs: 100, until })
    await clock.advance(100)
    expect(state.endedAt).toBeDefined()
    expect(state.error).toEqual(new Error('broken'))
    expect(clock.timers).toBe(0)
  })

  test('ends at once when the registration ends in another way', async () => {
    for (const before of [true, false]) {
      const { clock, over, state } = draining({ graceMs: 1_000, until: () => new Promise(() => undefined) })
      const startedAt = clock.now()
      if (!before) await clock.advance(300)
      over.abort()
      await clock.advance(0)
      expect(state.endedAt).toBe(startedAt + (before ? 0 : 300))
      expect(clock.timers).toBe(0)
    }
  })

  test.each([[{ graceMs: -1 }], [{ graceMs: NaN }], [{ settleMs: '1' }], [{ until: true }], [{ grace: 1 }]])(
    'refuses %j',
    (options) => {
      expect(codeOf(() => readAll(DRAIN_OPTIONS, options as DrainOptions))).toBe('ROLLCALL_INVALID_ARGUMENT')
    },
  )
})
