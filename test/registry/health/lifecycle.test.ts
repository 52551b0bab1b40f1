import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  INITIAL_LIFECYCLE,
  transition,
  visibleState,
  type Lifecycle,
  type LifecycleEvent,
  type Phase,
} from '../../../src/registry/health/lifecycle.ts'

/** The next phase, `manual` if only the manual state changes, or `.` if nothing changes. */
const TABLE = `
                     starting    started     ready       unready     recovering  draining    gone
startup-passed       started     .           .           .           .           .           .
startup-failed       gone        .           .           .           .           .           .
liveness-failed      .           gone        gone        gone        gone        .           .
readiness-passed     .           ready       .           recovering  .           .           .
readiness-failed     .           .           unready     .           unready     .           .
recovery-delay-over  .           .           .           .           ready       .           .
manual-set           manual      manual      manual      manual      manual      .           .
manual-cleared       manual      manual      manual      manual      manual      .           .
drain                draining    draining    draining    draining    draining    .           .
end                  gone        gone        gone        gone        gone        gone        .
`

const EVENTS: {
  readonly [Kind in LifecycleEvent['kind']]: Extract<LifecycleEvent, { kind: Kind }> | LifecycleEvent
} = {
  'startup-passed': { kind: 'startup-passed' },
  'startup-failed': { kind: 'startup-failed', reason: 'probe-timeout' },
  'liveness-failed': { kind: 'liveness-failed', reason: 'probe-failed' },
  'readiness-passed': { kind: 'readiness-passed' },
  'readiness-failed': { kind: 'readiness-failed', reason: 'probe-timeout' },
  'recovery-delay-over': { kind: 'recovery-delay-over' },
  'manual-set': { kind: 'manual-set', manual: { state: 'unready', reason: 'maintenance' } },
  'manual-cleared': { kind: 'manual-cleared' },
  drain: { kind: 'drain' },
  end: { kind: 'end' },
}

const [heads = [], ...rows] = TABLE.trim()
  .split('\n')
  .map((line) => line.trim().split(/ +/))
const cells = rows.flatMap(([kind, ...nexts]) => heads.map((phase, index) => [phase, kind, nexts[index]]))

/** Events that lead to each phase. */
const PATHS: Readonly<Record<Phase, readonly LifecycleEvent['kind'][]>> = {
  starting: [],
  started: ['startup-passed'],
  ready: ['startup-passed', 'readiness-passed'],
  unready: ['startup-passed', 'readiness-passed', 'readiness-failed'],
  recovering: ['startup-passed', 'readiness-passed', 'readiness-failed', 'readiness-passed'],
  draining: ['drain'],
  gone: ['end'],
}

const after = (kinds: readonly LifecycleEvent['kind'][]): Lifecycle =>
  kinds.reduce((lifecycle, kind) => transition(lifecycle, EVENTS[kind]), INITIAL_LIFECYCLE)

test('the table covers every phase and every event', () => {
  expect([...heads].sort()).toEqual(Object.keys(PATHS).sort())
  expect(rows.map(([kind]) => kind).sort()).toEqual(Object.keys(EVENTS).sort())
  for (const [phase, path] of Object.entries(PATHS)) expect(after(path).phase).toBe(phase)
})

test.each(cells)('%s, %s: %s', (phase, kind, next) => {
  const before = after(PATHS[phase as Phase])
  const lifecycle = transition(before, EVENTS[kind as LifecycleEvent['kind']])
  if (next === '.') expect(lifecycle).toBe(before)
  else if (next === 'manual')
    expect([lifecycle.phase, lifecycle.reason]).toEqual([before.phase, before.reason])
  else expect(lifecycle.phase).toBe(next)
})

test.each([
  [[], 'starting', 'starting'],
  [['startup-passed'], 'starting', 'starting'],
  [['startup-failed'], 'gone', 'probe-timeout'],
  [PATHS.ready, 'ready', 'passing'],
  [PATHS.unready, 'unready', 'probe-timeout'],
  [PATHS.recovering, 'unready', 'recovering'],
  [[...PATHS.recovering, 'recovery-delay-over'], 'ready', 'passing'],
  [[...PATHS.ready, 'liveness-failed'], 'gone', 'probe-failed'],
  [[...PATHS.ready, 'drain'], 'draining', 'draining'],
  [[...PATHS.ready, 'drain', 'end'], 'gone', 'ended'],
  [[...PATHS.ready, 'manual-set'], 'unready', 'manual'],
  [[...PATHS.ready, 'manual-set', 'manual-cleared'], 'ready', 'passing'],
  [['manual-set', 'startup-passed', 'readiness-passed'], 'unready', 'manual'],
  [['manual-set', 'startup-passed', 'readiness-passed', 'manual-cleared'], 'ready', 'passing'],
  [[...PATHS.ready, 'manual-set', 'drain'], 'draining', 'draining'],
  [[...PATHS.ready, 'manual-set', 'liveness-failed'], 'gone', 'probe-failed'],
] as const)('after %j the state is %s with reason %s', (path, state, reason) => {
  expect(visibleState(after(path))).toEqual({ state, reason })
})

test('a second manual state replaces the first', () => {
  const first = after([...PATHS.unready, 'manual-set'])
  const second = transition(first, { kind: 'manual-set', manual: { state: 'ready', reason: 'tested' } })
  expect(visibleState(second)).toEqual({ state: 'ready', reason: 'manual' })
  expect(second.manual?.reason).toBe('tested')
})

test('after any events, draining and gone are final, and a manual state shows until it is cleared or the instance ends', async () => {
  const event = fc.constantFrom(...Object.values(EVENTS))
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 30 }), (events) => {
      let lifecycle = INITIAL_LIFECYCLE
      let isManual = false
      for (const each of events) {
        const before = visibleState(lifecycle)
        lifecycle = transition(lifecycle, each)
        const { state, reason } = visibleState(lifecycle)
        if (before.state === 'gone') expect(state).toBe('gone')
        if (before.state === 'draining') expect(['draining', 'gone']).toContain(state)
        const isEnding = state === 'draining' || state === 'gone'
        if (each.kind === 'manual-set') isManual = true
        if (each.kind === 'manual-cleared' || isEnding) isManual = false
        expect(reason === 'manual').toBe(isManual)
        if (state === 'starting') expect(['starting', 'started']).toContain(lifecycle.phase)
      }
    }),
  )
})
