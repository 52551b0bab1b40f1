import { expect, test } from 'vitest'
import { VirtualClock } from '../../src/testing/index.ts'
import {
  beatMark,
  encodeRows,
  isLaterMark,
  readRows,
  tagsOf,
  type AgeRow,
  type Ages,
} from '../../src/wire/ages.ts'
import { decodeProbeMessage, encodeProbeMessage } from '../../src/wire/probe-message.ts'
import { IDS_WITH_ONE_TAG } from '../promises/world.ts'
import { codeOf } from './codes.ts'

function sent(rows: AgeRow[], fields = {}) {
  const ages = { epoch: 1, clockMs: 5, receiverEpoch: 2, receiverClockMs: 7, ...encodeRows(rows), ...fields }
  const read: AgeRow[] = []
  readRows(decodeProbeMessage(encodeProbeMessage({ kind: 'ping', number: 1, ages })).ages as Ages, (...row) =>
    read.push(row),
  )
  return read
}

test.each([
  [0, 0],
  [0.1, 1],
  [65_535, 65_535],
  [65_537, 65_538],
])('an age of %d ms arrives as %i ms', (ms, arrived) => {
  expect(sent([[-7, ms, 3]])).toEqual([[-7, arrived, 3]])
})

test('a probe has room for 16,000 ages, and leaves out further ones', () => {
  expect(sent(Array.from({ length: 17_000 }, (_, tag) => [tag, 1, 1]))).toHaveLength(16_000)
})

test.each([
  { epoch: 0 },
  { unitMs: 0 },
  { clockMs: NaN },
  { receiverClockMs: Infinity },
  { rows: new Uint8Array(9) },
])('ages with %o are invalid', (fields) => {
  expect(codeOf(() => sent([], fields))).toBe('ROLLCALL_FRAME_INVALID')
})

test.each([1, 65_533, 65_534, 1e9])('the mark after beat %i is later, and is no reserved one', (beat) => {
  expect([-1, 0, 1, 32_766].map((more) => isLaterMark(beatMark(beat + more), beat))).toEqual([
    false,
    false,
    true,
    true,
  ])
  expect(beatMark(beat) % 0xffff).toBeGreaterThan(0)
})

test('the ids with which the checker tries a collision share only their first tag', () => {
  const [a, b] = IDS_WITH_ONE_TAG.map((id) => tagsOf(id, new VirtualClock().wallNow() * 1_024))
  expect([a[0] === b[0], a[1] === b[1]]).toEqual([true, false])
})
