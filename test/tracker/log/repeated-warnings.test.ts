import { expect, test } from 'vitest'
import { MAX_CAUSES, RepeatedWarnings } from '../../../src/tracker/log/repeated-warnings.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'

const MIN_MS = 60_000

function start() {
  const clock = new VirtualClock()
  const lines: string[] = []
  const warnings = new RepeatedWarnings(clock, (line) => lines.push(`${clock.now() / MIN_MS} ${line}`))
  const warn = (where: string, goesOn?: () => boolean) =>
    warnings.warn({ kind: 'test', where, text: () => where, goesOn })
  return { clock, lines, warnings, warn }
}

test('a repeated cause is logged at once, then after 1 min, 10 min and each hour, with the number of repeats', async () => {
  const { clock, lines, warn } = start()
  for (let halfMinute = 0; halfMinute < 263; halfMinute++) {
    warn('a')
    await clock.advance(MIN_MS / 2)
  }
  expect(lines).toEqual([
    '0 a',
    '1 a (once more in the last 1 min)',
    '11 a (20 more times in the last 10 min)',
    '71 a (120 more times in the last 60 min)',
    '131 a (120 more times in the last 60 min)',
  ])
})

test('a cause that returns after a pause is logged at once, but the time between its lines grows', async () => {
  const { clock, lines, warn } = start()
  for (let time = 0; time < 60; time++) {
    warn('a')
    await clock.advance(2 * MIN_MS)
  }
  expect(lines.map((line) => line.split(' ')[0])).toEqual(['0', '2', '12', '72'])
})

test('a cause is forgotten after a long pause', async () => {
  const { clock, lines, warn, warnings } = start()
  warn('a')
  await clock.advance(11 * MIN_MS)
  expect(warnings.size).toBe(0)
  warn('a')
  await clock.advance(MIN_MS / 2)
  warn('a')
  await clock.advance(MIN_MS / 2)
  expect(lines).toEqual(['0 a', '11 a', '12 a (once more in the last 1 min)'])
})

test('a cause that goes on without new reports is logged again until it ends', async () => {
  const { clock, lines, warn, warnings } = start()
  let goesOn = true
  warn('a', () => goesOn)
  await clock.advance(11 * MIN_MS)
  goesOn = false
  await clock.advance(600 * MIN_MS)
  expect(lines).toEqual(['0 a', '1 a (still so after 1 min)', '11 a (still so after 11 min)'])
  expect(warnings.size).toBe(0)
})

test('the number of causes in memory is limited, and one line says so', async () => {
  const { clock, lines, warn, warnings } = start()
  for (let at = 0; at < 10 * MAX_CAUSES; at++) warn(`cause ${at}`)
  expect(lines).toHaveLength(MAX_CAUSES + 1)
  expect(lines.at(-1)).toContain(`more than ${MAX_CAUSES} warnings`)
  expect(warnings.size).toBe(MAX_CAUSES + 1)
  warnings.stop()
  await clock.advance(600 * MIN_MS)
  expect(lines).toHaveLength(MAX_CAUSES + 1)
})

test.each([true, false])('old causes make room for a new one, if they go on: %s', async (goesOn) => {
  const { clock, lines, warn, warnings } = start()
  for (let at = 0; at < MAX_CAUSES; at++) warn(`dead ${at}`, () => goesOn)
  await clock.advance(2 * MIN_MS)
  warn('living')
  expect([lines.at(-1), warnings.size]).toEqual(['2 living', MAX_CAUSES])
})
