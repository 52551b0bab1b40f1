import {
  readTable,
  rule,
  ANY,
  between,
  period,
  whole,
  refuseArgument,
  type OptionTable,
} from '../../base/option-table.ts'
import { checkKeys, isRecord, printValue } from '../../base/validation.ts'
import type { Check, HealthOptions, ProbeOptions } from './types.ts'

/** The options of a probe with all defaults filled in. */
export type ResolvedProbe = {
  readonly [Option in keyof ProbeOptions]-?: NonNullable<ProbeOptions[Option]>
} & {
  /** Other values until the probe has first passed. */
  readonly atFirst?: { readonly periodMs: number; readonly fall: number }
}

export interface ResolvedHealthOptions {
  readonly startup: ResolvedProbe | undefined
  readonly liveness: ResolvedProbe | undefined
  readonly readiness: ResolvedProbe | undefined
  readonly capabilities: ReadonlyMap<string, ResolvedProbe>
  readonly maxRecoveryDelayMs: number
}

/** The defaults of Kubernetes probes (10 s, 1 s, 1, 3, 0), plus a jitter. */
const PROBE_OPTIONS = {
  periodMs: [period(), 10_000],
  timeoutMs: [period(), 1_000],
  rise: [whole(1), 1],
  fall: [whole(1), 3],
  initialDelayMs: [between(0), 0],
  jitter: [
    rule(
      'must be a number of at least 0 and below 1',
      (share) => typeof share === 'number' && share >= 0 && share < 1,
    ),
    0.1,
  ],
} as const satisfies OptionTable<ProbeOptions>

/** 30 failures at 10 s each allow a start of five minutes, as in the Kubernetes example. */
const STARTUP_OPTIONS = { ...PROBE_OPTIONS, fall: [whole(1), 30] } as const

/** With the usual period, a database that is a moment late would delay the start by 10 s. */
const AWAITED_PERIOD_MS = 1_000

/** As long as the jitter of a default period (10 % of 10 s). A longer delay would itself look like an outage. */
const HEALTH_OPTIONS = {
  startup: [ANY],
  liveness: [ANY],
  readiness: [ANY],
  capabilities: [rule('must be an object with a probe for each name', isRecord), {}],
  maxRecoveryDelayMs: [between(0), 1_000],
} as const satisfies OptionTable<HealthOptions>

/**
 * Fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`, which names the option, the value and the rule.
 *
 * @param isAwaited - the start of the process waits for the readiness probe
 */
export function resolveHealthOptions(options: HealthOptions, isAwaited = false): ResolvedHealthOptions {
  checkKeys('The option health', options, Object.keys(HEALTH_OPTIONS))
  const { startup, liveness, readiness, capabilities, maxRecoveryDelayMs } = readTable(
    HEALTH_OPTIONS,
    options,
  )
  return {
    startup: startup === undefined ? undefined : resolveProbe('startup', startup, STARTUP_OPTIONS),
    liveness: liveness === undefined ? undefined : resolveProbe('liveness', liveness),
    readiness: readiness === undefined ? undefined : resolveReadiness(readiness, isAwaited),
    capabilities: new Map(
      Object.entries(capabilities).map(([name, probe]) => [
        name,
        resolveProbe(`capabilities.${printValue(name)}`, probe),
      ]),
    ),
    maxRecoveryDelayMs,
  }
}

function resolveReadiness(given: ProbeOptions | Check, isAwaited: boolean): ResolvedProbe {
  const probe = resolveProbe('readiness', given)
  if (!isAwaited || (typeof given !== 'function' && given.periodMs !== undefined)) return probe
  // Until it first passes, the probe runs every second. `fall` rises to match, so that a slow start has as much time as
  // with the usual period before it counts as a failure.
  const fall = 1 + ((probe.fall - 1) * probe.periodMs) / AWAITED_PERIOD_MS
  return { ...probe, atFirst: { periodMs: AWAITED_PERIOD_MS, fall } }
}

function resolveProbe(
  name: string,
  given: ProbeOptions | Check,
  table: typeof PROBE_OPTIONS | typeof STARTUP_OPTIONS = PROBE_OPTIONS,
): ResolvedProbe {
  const probe: ProbeOptions = typeof given === 'function' ? { check: given } : given
  checkKeys(`The option ${name}`, probe, ['check', ...Object.keys(table)])
  const { check } = probe
  if (typeof check !== 'function') throw refuseArgument(`${name}.check`, check, 'must be a function')
  return {
    ...readTable(table, probe, (option, ...rest) => refuseArgument(`${name}.${option}`, ...rest)),
    check,
  }
}
