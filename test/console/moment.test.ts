import { afterEach, expect, test, vi } from 'vitest'
import { readMoment } from '../../src/console/moment.ts'

afterEach(() => vi.unstubAllEnvs())

// 12:00 in Berlin, on the day on which summer time begins.
const NOW = Date.parse('2026-03-29T10:00:00Z')

test.each([
  ['11:59', '2026-03-29T09:59:00Z'],
  ['12:00', '2026-03-29T10:00:00Z'],
  ['13:02', '2026-03-28T12:02:00Z'],
  ['9:05:30.5', '2026-03-29T07:05:30.500Z'],
  ['09:59Z', '2026-03-29T09:59:00Z'],
  ['10:01Z', '2026-03-28T10:01:00Z'],
  ['90s', '2026-03-29T09:58:30Z'],
  ['1.5h', '2026-03-29T08:30:00Z'],
  ['2026-01-31 13:02', '2026-01-31T12:02:00Z'],
  ['2026-01-31T13:02:01.250Z', '2026-01-31T13:02:01.250Z'],
])('%s is %s', (text, expected) => {
  vi.stubEnv('TZ', 'Europe/Berlin')
  expect(new Date(readMoment(text, NOW))).toEqual(new Date(expected))
})

test.each(['', '5', '24:00', '13:60', 'noon', '-5m', '2026-13-01T00:00Z', '2026-01-31'])(
  '%j is refused',
  (text) => {
    expect(() => readMoment(text, NOW)).toThrow('must be like 13:02')
  },
)
