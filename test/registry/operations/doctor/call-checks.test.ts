import { expect, test } from 'vitest'
import { CALL_CHECKS } from '../../../../src/registry/operations/doctor/call-checks.ts'
import { Look } from '../../../../src/registry/operations/doctor/look.ts'

const row = (more = {}) => ({
  service: 'Web',
  version: '2.0.0',
  calls: 50,
  failures: 0,
  abandoned: 0,
  failing: false,
  ...more,
})
const failing = row({ failures: 10, failing: true })
const view = (name: string, calls: object[] = []) => ({ id: `id-${name}`, name, calls })
const look = (...views: ReturnType<typeof view>[]) => lookWith(views)
const lookWith = (views: object[], { unanswered = [], safeRollouts = true } = {}) =>
  new Look({
    views: views.map((each) => ({ ...each, nodes: [] })),
    unanswered,
    own: { instancesOf: () => [{ node: 'id-host' }], safeRollouts },
  })
const findings = (earlier: object, later = earlier) => CALL_CHECKS.flatMap((check) => check(earlier, later))

test('a finding names the callers with failed or abandoned calls, and the host', () => {
  const views = [
    view('a', [failing]),
    view('b', [row({ abandoned: 3 })]),
    view('spared', [row()]),
    view('host', []),
  ]
  expect(findings(look(...views))).toMatchObject([
    {
      severity: 'warning',
      runbook: 'bad-rollout',
      evidence: [
        'a: 10 of its last 50 calls failed',
        'b: 0 of its last 50 calls failed, and it gave up on 3',
        'it runs on host',
      ],
    },
  ])
})

test('other versions and services are not blamed for a failing one', () => {
  const others = [row({ version: '1.0.0', failures: 1 }), row({ service: 'Mail', failures: 1 })]
  expect(findings(look(view('a', [...others, failing]), view('host', [])))).toMatchObject([
    {
      summary: 'Web 2.0.0 fails calls of a',
      evidence: ['a: 10 of its last 50 calls failed', 'it runs on host'],
    },
  ])
})

test('a version that fails in only one of the two looks is no finding', () => {
  const [healthy, broken] = [look(view('a', [row()])), look(view('a', [failing]))]
  expect([...findings(healthy, broken), ...findings(broken, healthy)]).toEqual([])
})

test('the few failures of many callers do not add up if one of them had a success', () => {
  const callers = ['a', 'b', 'c', 'd', 'e'].map((name) => view(name, [row({ calls: 4, failures: 4 })]))
  expect(findings(look(...callers))).toHaveLength(1)
  expect(findings(look(...callers, view('f', [row({ calls: 1 })])))).toEqual([])
})

test.each([
  ['timeout', []],
  ['unreachable', []],
  ['dead', []],
  ['busy', ['it runs on host']],
])('if its only host gives no answer for the reason %s, the findings end with %j', (reason, lines) => {
  const unanswered = [{ id: 'id-host', name: 'host', reason }]
  const found = findings(lookWith([view('a', [failing])], { unanswered }))
  expect(found.map(({ evidence }) => evidence.at(-1))).toEqual(lines)
})

test.each([
  [false, 'asker', true],
  [true, 'asker', false],
  [false, 'other', false],
])(
  'with safeRollouts %s on the asker, and failures of the %s, the advice names it: %s',
  (safeRollouts, caller, isNamed) => {
    const views = ['asker', 'other'].map((name) => view(name, name === caller ? [failing] : []))
    expect(findings(lookWith(views, { safeRollouts }))[0].advice.includes('safeRollouts')).toBe(isNamed)
  },
)
