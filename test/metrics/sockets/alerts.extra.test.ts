import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { METRICS, type MetricKind } from '../../../src/metrics/definitions.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { firstMissing, mustSkip } from '../../support/programs.ts'

const FILE = resolve('examples/alerts.yaml')
const text = await readFile(FILE, 'utf8')
const rules = text
  .split('- alert: ')
  .slice(1)
  .map((rule) => ({ name: /^\w+/.exec(rule)?.[0] ?? '', runbook: /runbook: (\S+)/.exec(rule)?.[1] ?? '' }))

/** Values of a series, one a minute. Each series has a healthy course and a faulty one. */
type Course = readonly [series: string, healthy: string, faulty: string]

const FLAT = '0x30'
const ONE = '1x30'
const RISING = '0+60x30'
/** A large and healthy service must not hide a small one. */
const STEEP = '0+6000x30'

/** For each alert: the series that it reads. The first word of a key is the name of the alert. */
const SYMPTOMS: Readonly<Record<string, readonly Course[]>> = {
  RollcallNoReadyInstance: [
    ['service_unavailable_seconds{instance="a",service="Mail"}', RISING, RISING],
    ['instances{instance="b",service="Mail",state="ready"}', ONE, FLAT],
  ],
  'RollcallNoReadyInstance among the other services': [
    ['service_unavailable_seconds{instance="a",service="other"}', FLAT, RISING],
    ['instances{instance="a",service="other",state="ready"}', ONE, ONE],
  ],
  RollcallNodeDown: [
    ['up{instance="a",job="rollcall"}', ONE, FLAT],
    ['up{instance="a",job="other"}', FLAT, FLAT],
  ],
  RollcallNodeIsolated: [
    ['degraded{instance="a",reason="isolated"}', FLAT, ONE],
    ['degraded{instance="a",reason="frozen"}', ONE, FLAT],
  ],
  RollcallNodesDisagree: [
    ['membership_digest{instance="a"}', '4000000001x30', '4000000001x30'],
    ['membership_digest{instance="b"}', '7x3 4000000001x26', '4000000002x30'],
  ],
  RollcallWritesMissing: [['convergence_lag_seconds{instance="a"}', ONE, RISING]],
  RollcallProbesFailing: [
    ['probe_runs_total{instance="a",service="Big",probe="readiness",result="passed"}', STEEP, STEEP],
    ['probe_runs_total{instance="a",service="Mail",probe="readiness",result="passed"}', RISING, '0+6x30'],
    [
      'probe_runs_total{instance="a",service="Mail",probe="readiness",result="probe-timeout"}',
      '0+6x30',
      RISING,
    ],
    ['probe_runs_total{instance="a",service="Mail",probe="startup",result="probe-failed"}', RISING, RISING],
  ],
  RollcallCallsFailing: [
    ['calls_total{instance="a",service="Big",result="ok"}', STEEP, STEEP],
    ['calls_total{instance="a",service="Mail",result="ok"}', RISING, RISING],
    ['calls_total{instance="a",service="Mail",result="error"}', '0+1x30', '0+6x30'],
  ],
  RollcallNoMatchingVersion: [
    ['lookups_total{instance="a",result="noversion"}', ONE, RISING],
    ['lookups_total{instance="a",result="found"}', RISING, RISING],
  ],
  RollcallDrainingStuck: [['instances{instance="a",service="Mail",state="draining"}', '0x20 1x9', ONE]],
  RollcallNodeAlone: [
    ['neighbours{instance="a"}', ONE, FLAT],
    ['dials_failing{instance="a"}', ONE, ONE],
  ],
  RollcallStateFileFailing: [['problems_total{instance="a",code="ROLLCALL_STATE_FILE"}', ONE, '_x25 1x5']],
  RollcallNodeFlapping: [['nodes_suspected{instance="a",reason="flapping"}', FLAT, ONE]],
  RollcallEventLoopBlocked: [['tick_lateness_seconds{instance="a"}', '0x27 3x2', '3x30']],
  RollcallMessagesLost: [['pubsub_dropped_total{instance="a"}', '0x5 148x24', '0x25 148x4']],
  'RollcallMessagesLost at the receiver': [['pubsub_lost_total{instance="b"}', '0x5 148x24', '0x25 148x4']],
}

/** A test for promtool: after 30 minutes only this alert fires, or none. */
function scenarioOf(faultyAlert: string | undefined): object {
  const firing = { labels: `{alertname="${faultyAlert?.split(' ')[0]}"}`, value: 1 }
  return {
    name: faultyAlert ?? 'healthy',
    interval: '1m',
    input_series: Object.entries(SYMPTOMS).flatMap(([alert, courses]) =>
      courses.map(([series, healthy, faulty]) => ({
        series: series.startsWith('up{') ? series : `rollcall_${series}`,
        values: alert === faultyAlert ? faulty : healthy,
      })),
    ),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '30m',
        exp_samples: faultyAlert === undefined ? [] : [firing],
      },
    ],
  }
}

test('promtool accepts the rules, and each symptom fires its alert and no other', async ({ skip }) => {
  const why = firstMissing(['promtool']) && 'promtool is not installed (Debian package prometheus)'
  skip(mustSkip('the test of the alerts is skipped', why))
  const promtool = async (...args: readonly string[]): Promise<string> =>
    (await promisify(execFile)('promtool', args)).stdout
  expect(await promtool('check', 'rules', FILE)).toContain(`SUCCESS: ${rules.length} rules found`)
  // JSON is YAML.
  const tests = join(await makeFolder(), 'tests.yaml')
  const scenarios = [undefined, ...new Set([...rules.map(({ name }) => name), ...Object.keys(SYMPTOMS)])].map(
    scenarioOf,
  )
  await writeFile(tests, JSON.stringify({ rule_files: [FILE], evaluation_interval: '1m', tests: scenarios }))
  expect(await promtool('test', 'rules', tests)).toContain('SUCCESS')
})

test('each metric in the rules exists, with the labels that they select', () => {
  const kinds: Readonly<Record<string, MetricKind>> = METRICS
  const selectors = [...text.matchAll(/rollcall_(\w+)(?:\{([^}]*)\})?/g)]
  expect(selectors.length).toBeGreaterThan(rules.length)
  for (const [, name = '', matchers = ''] of selectors) {
    expect(Object.keys(kinds)).toContain(name)
    for (const [, label] of matchers.matchAll(/(\w+)[=!]/g))
      expect(kinds[name]?.labels, name).toContain(label)
  }
})

test('each alert names a runbook that exists', () => {
  expect(rules.filter(({ runbook }) => !existsSync(runbook))).toEqual([])
})
