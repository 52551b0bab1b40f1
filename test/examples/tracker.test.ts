import { expect, test } from 'vitest'
import { LINGER_MS, Run } from './run.ts'

test('tracker: one server sees the users of all servers come and go', async () => {
  const example = new Run('tracker.ts')
  const { code, lingeredMs } = await example.end()
  expect(code, example.lines.join('\n')).toBe(0)
  const { lines } = example
  // Changes at the same time can come in any order, so each part is sorted.
  const parts = [lines.slice(0, 4), [lines[4]], lines.slice(5, 7), lines.slice(7, 9), lines.slice(9)]
  expect(parts.map((part) => part.toSorted())).toEqual([
    [
      'kitchen  + ada, {"status":"here"}',
      'lobby    + ada, {"status":"here"}',
      'lobby    + grace, {"status":"here"}',
      'lobby    + linus, {"status":"here"}',
    ],
    ['In the lobby: ada, grace, linus. In the kitchen: ada.'],
    ['lobby    - grace', 'lobby    ~ ada, {"status":"away"}'],
    ['kitchen  - ada', 'lobby    - ada'],
    ['lobby    - linus, the server left'],
  ])
  // A process ends soon after it has closed its nodes.
  expect(lingeredMs).toBeLessThan(LINGER_MS)
})
