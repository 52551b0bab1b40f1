import { argumentError, checkKeys, isRecord, printValue, MAX_TIMER_MS } from '../../base/validation.ts'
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
export const PROBE_DEFAULTS = {
  periodMs: 10_000,
  timeoutMs: 1_000,
  rise: 1,
  fall: 3,
  initialDelayMs: 0,
  jitter: 0.1,
} as const satisfies Omit<ProbeOptions, 'check'>

/** 30 failures at 10 s each allow a start of five minutes, as in the Kubernetes example. */
export const STARTUP_DEFAULTS = { ...PROBE_DEFAULTS, fall: 30 } as const

/** With the usual period, a database that is a moment late would delay the start by 10 s. */
const AWAITED_PERIOD_MS = 1_000

/** As long as the jitter of a default period (10 % of 10 s). A longer delay would itself look like an outage. */
export const HEALTH_DEFAULTS = { maxRecoveryDelayMs: 1_000 } as const satisfies HealthOptions

/** Check and rule of each numeric option. */
const PROBE_RULES = {
  periodMs: { holds: isPeriod, rule: `must be a number above 0 and at most ${MAX_TIMER_MS}` },
  timeoutMs: { holds: isPeriod, rule: `must be a number above 0 and at most ${MAX_TIMER_MS}` },
  rise: { holds: isCount, rule: 'must be a whole number of at least 1' },
  fall: { holds: isCount, rule: 'must be a whole number of at least 1' },
  initialDelayMs: { holds: isDelay, rule: `must be a number from 0 to ${MAX_TIMER_MS}` },
  jitter: { holds: isShare, rule: 'must be a number of at least 0 and below 1' },
} as const satisfies Record<keyof typeof PROBE_DEFAULTS, { holds(value: unknown): boolean; rule: string }>

const PROBE_NUMBERS = Object.keys(PROBE_RULES) as (keyof typeof PROBE_RULES)[]
const PROBE_FIELDS = ['check', ...PROBE_NUMBERS]
const HEALTH_FIELDS = ['startup', 'liveness', 'readiness', 'capabilities', 'maxRecoveryDelayMs']

/**
 * Fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`, which names the option, the value and the rule.
 *
 * @param isAwaited - the start of the process waits for the readiness probe
 */
export function resolveHealthOptions(options: HealthOptions, isAwaited = false): ResolvedHealthOptions {
  checkKeys('The option health', options, HEALTH_FIELDS)
  const {
    startup,
    liveness,
    readiness,
    capabilities = {},
    maxRecoveryDelayMs = HEALTH_DEFAULTS.maxRecoveryDelayMs,
  } = options
  if (!isDelay(maxRecoveryDelayMs)) {
    throw argumentError(
      'The option maxRecoveryDelayMs',
      maxRecoveryDelayMs,
      `must be a number from 0 to ${MAX_TIMER_MS}`,
    )
  }
  if (!isRecord(capabilities)) {
    throw argumentError(
      'The option capabilities',
      capabilities,
      'must be an object with a probe for each name',
    )
  }
  return {
    startup: startup === undefined ? undefined : resolveProbe('startup', startup, STARTUP_DEFAULTS),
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
  probe: ProbeOptions | Check,
  defaults: Omit<ResolvedProbe, 'check'> = PROBE_DEFAULTS,
): ResolvedProbe {
  if (typeof probe === 'function') return { ...defaults, check: probe }
  checkKeys(`The option ${name}`, probe, PROBE_FIELDS)
  const { check } = probe
  if (typeof check !== 'function') {
    throw argumentError(`The option ${name}.check`, check, 'must be a function')
  }
  const numbers = { ...defaults }
  for (const option of PROBE_NUMBERS) {
    const value = probe[option]
    if (value === undefined) continue
    const { holds, rule } = PROBE_RULES[option]
    if (!holds(value)) throw argumentError(`The option ${name}.${option}`, value, rule)
    numbers[option] = value
  }
  return { ...numbers, check }
}

function isPeriod(value: unknown): boolean {
  return typeof value === 'number' && value > 0 && value <= MAX_TIMER_MS
}

function isDelay(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && value <= MAX_TIMER_MS
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 1
}

function isShare(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && value < 1
}
