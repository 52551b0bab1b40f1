import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  scoreAt,
  decayFlapping,
  recordDown,
  type FlapHistory,
  type FlapLimits,
} from '../../src/core/flapping.ts'

const LIMITS: FlapLimits = { flapLimit: 5, flapWindowMs: 60_000 }

const downAt = (...times: readonly number[]): FlapHistory => {
  let history: FlapHistory | undefined
  for (const at of times) history = recordDown(history, LIMITS, at)
  if (history === undefined) throw new Error('never down')
  return history
}

/** Time from the last down until the node no longer counts as flapping, in windows. */
function recoveryWindows(history: FlapHistory): number {
  const last = history.downs.at(-1) ?? 0
  for (let windows = 0; ; windows += 0.01) {
    if (decayFlapping(history, LIMITS, last + windows * LIMITS.flapWindowMs)?.isFlapping !== true)
      return windows
  }
}

describe('flapping', () => {
  test('a node is flapping when it goes down six times within the window, but not five times', () => {
    expect(downAt(0, 10, 20, 30, 40).isFlapping).toBe(false)
    expect(downAt(0, 10, 20, 30, 40, 50).isFlapping).toBe(true)
    expect(downAt(0, 12_000, 24_000, 36_000, 48_000, 60_000).isFlapping).toBe(true)
    expect(downAt(0, 12_000, 24_000, 36_000, 48_000, 60_001).isFlapping).toBe(false)
  })

  test('a node that goes down only rarely is never flapping', () => {
    const times = Array.from({ length: 1_000 }, (_, index) => index * 12_001)
    expect(downAt(...times).isFlapping).toBe(false)
  })
})

describe('a flapping node recovers', () => {
  test('after one to two windows, later if it flapped more', () => {
    const little = recoveryWindows(downAt(0, 1, 2, 3, 4, 5))
    const much = recoveryWindows(downAt(...Array.from({ length: 100 }, (_, index) => index)))
    // The score halves with every window: from 6 to 2.5, and from the maximum of 10 to 2.5.
    expect(little).toBeCloseTo(Math.log2(6 / 2.5), 1)
    expect(much).toBeCloseTo(2, 1)
  })

  test('later if it goes down again', () => {
    const history = downAt(0, 1, 2, 3, 4, 5)
    expect(recoveryWindows(recordDown(history, LIMITS, 60_000))).toBeGreaterThan(0.5)
    expect(recordDown(history, LIMITS, 60_000).isFlapping).toBe(true)
  })
})

test('the history of a node that is not flapping is dropped after one window', () => {
  const history = downAt(0)
  expect(decayFlapping(history, LIMITS, LIMITS.flapWindowMs)).toBe(history)
  expect(decayFlapping(history, LIMITS, LIMITS.flapWindowMs + 1)).toBeUndefined()
})

test('the history is bounded and is dropped in the end', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(100_000), { minLength: 1 }), (pauses) => {
      let at = 0
      let history: FlapHistory | undefined
      for (const pause of pauses) {
        at += pause
        history = recordDown(history, LIMITS, at)
        expect(history.downs.length).toBeLessThanOrEqual(LIMITS.flapLimit + 1)
        expect(scoreAt(history, LIMITS, at)).toBeLessThanOrEqual(2 * LIMITS.flapLimit)
      }
      const recovered = history && decayFlapping(history, LIMITS, at + 2.1 * LIMITS.flapWindowMs)
      expect(recovered && decayFlapping(recovered, LIMITS, at + 2.1 * LIMITS.flapWindowMs)).toBeUndefined()
    }),
  )
})
