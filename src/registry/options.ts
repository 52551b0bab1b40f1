import {
  readTable,
  defaultsOf,
  rule,
  ANY,
  FLAG,
  FUNCTION,
  FINITE,
  among,
  between,
  whole,
  orInfinity,
  type OptionTable,
} from '../base/option-table.ts'
import { checkOption, checkOptions, optionError } from '../base/validation.ts'
import { checkLogger } from '../tracker/log/logger.ts'
import type { TrackerOptions } from '../tracker/options.ts'
import type { Clock, Random } from '../base/time/clock.ts'
import type { AccessOptions } from '../tracker/ports.ts'
import { systemClock, systemRandom } from '../base/time/system.ts'
import type { OutlierRules } from './balance/outlier.ts'
import { Requirements, type Compat } from './versions/requirement.ts'
import { RegistryLog } from './observers/registry-log.ts'
import { STALE_POLICIES, type QueryContext } from './lookup/query.ts'
import type { Authorize, Logger } from './api/types.ts'
import type { PrereleasePolicy, StalePolicy } from './api/lookups.ts'

/** Options of the registry itself. */
export interface RegistryBehaviour {
  /**
   * Receives the log. `createRegistry` gives it its default.
   */
  readonly logger?: Logger | undefined
  /**
   * Decides which instances of other nodes this node shows. Called for each write before it is shown, and for everything
   * after `registry.reauthorize()`. What it refuses is hidden. If it throws, or returns anything else, the instance is
   * refused, and the error becomes an uncaught exception. Default: every node may publish everything.
   */
  readonly authorize?: Authorize | undefined
  /** Ids of the nodes whose levers this node obeys. A node needs its own id here to pull one for the cluster. Default: none. */
  readonly administrators?: readonly string[] | undefined
  /**
   * What a bare version such as `2.1.0` means in a lookup, where `'semver'` is any version with the same major number.
   * If this option is a requirement such as `'~> 2.1'`, every bare version means that requirement.
   */
  readonly compat?: Compat | undefined
  /**
   * With `'exclude'`, a requirement matches a pre-release only if it names one, as in npm. With `'include'`, it need
   * not name one. Default: `'exclude'` for an npm range other than `*`, and otherwise `'include'`.
   */
  readonly prerelease?: PrereleasePolicy | undefined
  /**
   * Keeps a broken new version from taking all calls of this process. `false` turns that off, and `true` extends it to plain
   * lookups. Default: on for calls and `acquire`.
   *
   * With it, `minShare` defaults to 0.5, every server error counts against its instance, and an instance or version gets
   * fewer calls while it fails clearly more often than the others that match.
   */
  readonly safeRollouts?: boolean | undefined
  /**
   * Number of failed calls in a row after which this process avoids an instance as an outlier. Calls report them with
   * `pick.report`. Lower reacts sooner, and more often by mistake. `Infinity`: never. It also takes so many
   * recent failures, in a row or not, to reduce the share of an instance.
   */
  readonly outlierErrors?: number | undefined
  /**
   * How long an outlier is avoided the first time, ms. After that, one success resets it; one error avoids it again for
   * twice as long.
   */
  readonly outlierBackoffMs?: number | undefined
  /**
   * Longest time that an outlier is avoided, ms. Higher sends fewer calls to a broken instance, and notices a repaired
   * one later. The failures that reduce a share lose half of their weight within this time.
   */
  readonly maxOutlierBackoffMs?: number | undefined
  /**
   * When no instance matches, `'fail-closed'` returns an error, and `'keep-last'` the instances that matched last. It
   * applies to lookups and watches, whose own options take precedence.
   */
  readonly stale?: StalePolicy | undefined
  /** With `keep-last`: how long a stale instance is returned, ms. Higher bridges longer outages, and calls dead instances for longer. */
  readonly maxStaleMs?: number | undefined
  /** Memory of the journal, as an estimate in bytes. Higher lets `history` and `why` look further back. 0: no journal. */
  readonly maxJournalBytes?: number | undefined
}

/** Rules that can change while the node runs. */
export interface ReloadOptions extends AccessOptions {
  /** Replaces the option `authorize`. To allow everything again: `() => true`. */
  readonly authorize?: Authorize | undefined
  /** Replaces the option `administrators`. The levers of nodes that it no longer lists end. */
  readonly administrators?: readonly string[] | undefined
}

export interface RegistryOptions extends TrackerOptions, RegistryBehaviour {}

/**
 * Sources: Envoy's outlier detection needs 5 errors in a row
 * (`consecutive_5xx`). gRPC's connections back off from 1 s to 120 s. `maxStaleMs` is twice the default `downPeriodMs`, enough for a
 * short network split to heal.
 */
const OPTIONS = {
  compat: [ANY, 'semver'],
  prerelease: [
    rule("must be 'include' or 'exclude'", (value) => value === 'include' || value === 'exclude'),
    undefined,
  ],
  safeRollouts: [FLAG, undefined],
  outlierErrors: [orInfinity(whole(1)), 5],
  outlierBackoffMs: [FINITE, 1_000],
  maxOutlierBackoffMs: [FINITE, 120_000],
  stale: [among(...STALE_POLICIES), 'fail-closed'],
  maxStaleMs: [between(1), 60_000],
  maxJournalBytes: [whole(0), 4_194_304],
  authorize: [FUNCTION],
  administrators: [ANY],
  logger: [ANY],
} as const satisfies OptionTable<RegistryBehaviour>

export const REGISTRY_DEFAULTS = defaultsOf(OPTIONS)

/** The registry's own options, checked, with every default filled in. */
export interface ResolvedRegistryBehaviour {
  readonly log: RegistryLog
  readonly authorize: Authorize | undefined
  readonly administrators: ReadonlySet<string>
  readonly outliers: OutlierRules
  readonly maxJournalBytes: number
  readonly queries: QueryContext
  readonly zone: string | undefined
  readonly clock: Clock
  readonly random: Random
}

/**
 * Separates the options of the registry, checked and with all defaults, from those of its tracker.
 * Throws `ROLLCALL_INVALID_OPTION`.
 */
export function splitRegistryOptions(options: RegistryOptions): {
  readonly behaviour: ResolvedRegistryBehaviour
  readonly trackerOptions: TrackerOptions
} {
  const { logger, authorize, administrators = [], prerelease, safeRollouts } = options
  const { compat, stale, maxStaleMs, maxJournalBytes, ...values } = readTable(OPTIONS, options, optionError)
  const { outlierErrors, outlierBackoffMs, maxOutlierBackoffMs } = values
  checkLogger(logger)
  if (maxOutlierBackoffMs < outlierBackoffMs)
    throw optionError(
      'maxOutlierBackoffMs',
      maxOutlierBackoffMs,
      `must be a number, at least outlierBackoffMs (${outlierBackoffMs})`,
    )
  const trackerOptions = { ...options }
  for (const option of Object.keys(OPTIONS)) Reflect.deleteProperty(trackerOptions, option)
  const { zone, clock = systemClock, random = systemRandom } = trackerOptions
  const behaviour = {
    log: new RegistryLog(logger, clock),
    authorize,
    administrators: readAdministrators(administrators),
    outliers: { outlierErrors, outlierBackoffMs, maxOutlierBackoffMs, safeRollouts: safeRollouts ?? true },
    queries: { requirements: new Requirements(compat), prerelease, stale, maxStaleMs, safeRollouts },
    maxJournalBytes,
    zone,
    clock,
    random,
  }
  return { behaviour, trackerOptions }
}

/** Separates the options of the registry from the options of the tracker. Throws `ROLLCALL_INVALID_ARGUMENT` or `ROLLCALL_INVALID_OPTION`. */
export function splitReloadOptions(changes: ReloadOptions): {
  readonly authorize: Authorize | undefined
  readonly administrators: ReadonlySet<string> | undefined
  readonly access: AccessOptions
} {
  checkOptions(changes, ['secret', 'allow', 'authorize', 'administrators'])
  const { authorize, administrators, ...access } = changes
  readTable(OPTIONS, { authorize }, optionError)
  const listed = administrators === undefined ? undefined : readAdministrators(administrators)
  return { authorize, administrators: listed, access }
}

function readAdministrators(ids: readonly string[]): ReadonlySet<string> {
  checkOption(Array.isArray(ids), 'administrators', ids, 'must be a list of node ids')
  for (const id of ids)
    checkOption(
      typeof id === 'string' && /^[!-~]+$/.test(id),
      'administrators',
      id,
      'must be a list of node ids',
    )
  return new Set(ids)
}
