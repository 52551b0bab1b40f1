import { expect, test } from 'vitest'
import { obedienceOf } from '../../src/registry/api/obedience.ts'
import type { Survey } from '../../src/tracker/views/types.ts'

/** The view of a node whose list of administrators is too long for it. */
const view = (id: string, digest: string): object => ({ id, name: id, options: { administrators: digest } })
const SURVEY = {
  views: [view('a', 'x'), view('b', 'y'), view('c', 'y')],
  unanswered: [],
} as unknown as Survey

test('long lists are compared with that of the author, which need not be the node that asks', () => {
  expect(obedienceOf(SURVEY, 'b').text).toBe(
    '2 of 3 nodes obey the lever. These did not say whether they do: a',
  )
})

test('long lists prove nothing if the author has not answered', () => {
  expect(obedienceOf(SURVEY, 'd')).toMatchObject({ total: 3, ignoring: 0, unknown: 3 })
})
