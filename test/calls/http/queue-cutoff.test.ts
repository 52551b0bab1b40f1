import { expect, test } from 'vitest'
import { QueueCutoff } from '../../../src/calls/http/queue-cutoff.ts'

test.each([
  ['in one overload, the longest time counts', 500, true],
  ['a later overload starts afresh', 5_000, false],
])('%s', (_, now, isRefused) => {
  const cutoff = new QueueCutoff()
  cutoff.ranOut(400, 2_000, 0)
  cutoff.ranOut(50, 2_000, now)
  expect([cutoff.refuses(99, 2_000, now), cutoff.refuses(700, 2_000, now)]).toEqual([true, isRefused])
})
