import { expect, onTestFinished, test, vi } from 'vitest'
import { retryAfterMs } from '../../../src/calls/http/retry-after.ts'

const NOW = Date.UTC(2026, 10, 6, 8, 49, 30)

test.each(['America/New_York', 'Asia/Tokyo'])('all three forms of a date are GMT, also in %s', (zone) => {
  vi.stubEnv('TZ', zone)
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(new Date(NOW).getTimezoneOffset()).not.toBe(0)
  const forms = [
    'Fri, 06 Nov 2026 08:49:37 GMT',
    'Friday, 06-Nov-26 08:49:37 GMT',
    'Fri Nov  6 08:49:37 2026',
  ]
  expect(forms.map((date) => retryAfterMs(date, NOW))).toEqual([7_000, 7_000, 7_000])
})

test.each([
  ['3', 3_000],
  ['3 ', 3_000],
  ['Sun, 06 Nov 1994 08:49:37 GMT', 0],
  ['Fri, 06 Nov 2026 09:49:37 +0100', 7_000],
  ['1.5', undefined],
  ['-1', undefined],
  ['soon', undefined],
  [['1', '2'], undefined],
])('Retry-After %j is %s ms', (header, ms) => {
  expect(retryAfterMs(header, NOW)).toBe(ms)
})
