import { describe, expect, test } from 'vitest'
import { ProblemReports } from '../../../src/transports/libp2p/problem-reports.ts'

describe('problem reports', () => {
  test('a seed that alternates between two failures is reported once for each, until it recovers', () => {
    const reported: string[] = []
    const reports = new ProblemReports((where, { code }) => reported.push(`${where} ${code}`))
    const seed = '10.0.0.1:7400'
    const failAlternately = (): void => {
      for (let turn = 0; turn < 5; turn++) {
        reports.dialFailed(seed, 'refused', `detail ${turn}`)
        reports.dialFailed(seed, 'unreachable', `no answer within ${1_000 + turn} ms`)
      }
    }
    const both = [`${seed} ROLLCALL_PEER_UNREACHABLE`, `${seed} ROLLCALL_PEER_REFUSED`]
    failAlternately()
    expect(reported).toEqual(both)
    reports.dialFailed('10.0.0.2:7400', 'unreachable', 'another seed')
    expect(reported).toHaveLength(3)
    reports.clear(seed)
    failAlternately()
    expect(reported.slice(3)).toEqual(both)
  })

  test.each(['other-secret', 'refused', 'other-identity'] as const)(
    'the failure %s, which a process that stops or restarts can cause, is reported when it repeats at one place',
    (failure) => {
      const reported: string[] = []
      const reports = new ProblemReports((where) => reported.push(where))
      reports.dialFailed('a', failure, 'why')
      reports.dialFailed('b', failure, 'why')
      reports.clear('b')
      reports.dialFailed('b', failure, 'why')
      expect(reported).toEqual([])
      reports.dialFailed('a', failure, 'why')
      reports.dialFailed('a', failure, 'why')
      expect(reported).toEqual(['a'])
    },
  )
})

test('a problem is reported once until it is cleared, and the number of remembered places is bounded', () => {
  const reported: string[] = []
  const reports = new ProblemReports((where, error) => reported.push(`${where} ${error.code}`))
  reports.report('a', 'x', 'ROLLCALL_PEER_REFUSED', '1')
  reports.report('a', 'x', 'ROLLCALL_PEER_REFUSED', '2')
  expect(reported).toHaveLength(1)
  reports.report('a', 'y', 'ROLLCALL_PEER_REFUSED', '3')
  reports.clear('a')
  reports.report('a', 'y', 'ROLLCALL_PEER_REFUSED', '4')
  expect(reported).toHaveLength(3)
  for (let n = 0; n < 1_000; n += 1) reports.report(String(n), 'x', 'ROLLCALL_PEER_REFUSED', '')
  reports.report('a', 'y', 'ROLLCALL_PEER_REFUSED', '5')
  expect(reported).toHaveLength(1_004)
})
