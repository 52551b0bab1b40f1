import { BoundedMap } from '../../base/bounded-map.ts'
import type { ViewedCalls } from '../../tracker/views/types.ts'
import type { Instance } from '../api/types.ts'
import { ownerOf } from '../definition/instance.ts'
import { versionOf } from '../versions/version.ts'
import type { Comparison, FailingVersion } from './comparison.ts'
import type { OutlierRules } from './outlier.ts'
import { MIN_FAILURES, rateOf, type Trouble } from './trouble.ts'
import { isUnanswered, VersionCalls, type Result } from './version-calls.ts'

const MAX_SERVICES = 1_024
const MAX_VERSIONS = 8

/** @param lacksOption - whether the caller is known to run without `safeRollouts` */
export const adviceOnFailingVersion = (lacksOption: boolean): string =>
  `Stop the rollout, and read the log of this version${lacksOption ? '. With the option safeRollouts, calls go to a better version while one runs' : ''}`

interface CallWarnings {
  /** Called once for a version. */
  failingVersion(service: string, version: string, failing: FailingVersion, advice: string): void
  /** Called once for a service. */
  mixedMajors(service: string, versions: readonly string[]): void
}

export interface RecentCallsParts {
  readonly rules: OutlierRules
  readonly warnings?: CallWarnings
  /** The time since a node was last heard, ms. Default: 0. */
  readonly silenceOf?: (node: string) => number
}

function drop(calls: VersionCalls): void {
  calls.isDropped = true
}

/** The latest calls of this process by service and version, and the warnings about them. */
export class RecentCalls {
  readonly #services = new BoundedMap<string, Map<string, VersionCalls>>(MAX_SERVICES, (_, versions) =>
    versions.forEach(drop),
  )
  readonly #mixed = new WeakSet<object>()
  readonly #parts: RecentCallsParts

  constructor(parts: RecentCallsParts) {
    this.#parts = parts
  }

  versionsOf(service: string): Map<string, VersionCalls> {
    let versions = this.#services.get(service)
    if (versions === undefined)
      this.#services.set(service, (versions = new BoundedMap(MAX_VERSIONS, (_, calls) => drop(calls))))
    return versions
  }

  of(service: string, version: string): VersionCalls {
    const versions = this.versionsOf(service)
    let calls = versions.get(version)
    if (calls === undefined) versions.set(version, (calls = new VersionCalls(service, version)))
    return calls
  }

  calledWithoutRequirement(calls: VersionCalls): void {
    if (calls.hasCallWithoutRequirement) return
    calls.hasCallWithoutRequirement = true
    const versions = this.versionsOf(calls.service)
    const { major } = versionOf(calls.version)
    const other = [...versions.values()].find(
      (each) => each.hasCallWithoutRequirement && versionOf(each.version).major !== major,
    )
    if (other === undefined || this.#mixed.has(versions)) return
    this.#mixed.add(versions)
    this.#parts.warnings?.mixedMajors(calls.service, [other.version, calls.version])
  }

  blame(
    instance: Pick<Instance, 'id' | 'name' | 'version'>,
    trouble: Trouble,
    result: Result,
    comparison: Comparison,
  ): void {
    const { name, version } = instance
    const calls = this.of(name, version)
    if (comparison.isStandIn(version, trouble)) {
      trouble.blame = 'excused'
      return
    }
    const proof = comparison.proofAgainst(instance, trouble)
    // A proof outlasts the better version, which a rollout stops.
    if (proof !== undefined) trouble.blame = 'proven'
    else if (trouble.blame === 'excused' || comparison.isShared(version, trouble)) trouble.blame = undefined
    const { safeRollouts, outlierErrors } = this.#parts.rules
    // If lower versions get calls when this one fails, a proof will come. If not, a suspicion is all there will be.
    const canProve = safeRollouts && outlierErrors < Infinity
    const failing =
      proof ?? (canProve && calls.hasSucceeded ? undefined : comparison.suspicionOf(version, trouble))
    if (failing === undefined) return
    trouble.blame ??= 'suspected'
    if (calls.isReported || this.#mayBeFrozen(result, trouble)) return
    calls.isReported = true
    this.#parts.warnings?.failingVersion(name, version, failing, adviceOnFailingVersion(!safeRollouts))
  }

  /** A warning cannot be taken back. So it waits for a response, or for another sign of life since a row of failures began. */
  #mayBeFrozen(result: Result, { rowStart, failuresInRow }: Trouble): boolean {
    const silentMs = this.#parts.silenceOf?.(ownerOf(result.instance)) ?? 0
    return isUnanswered(result) && failuresInRow >= MIN_FAILURES && silentMs > result.at - rowStart.at
  }

  /** The node is suspected or down, so its failures say nothing about their versions. */
  excuse(node: string): void {
    for (const versions of this.#services.values()) for (const calls of versions.values()) calls.excuse(node)
  }

  /** The versions that have instances and recent calls, the worst first. */
  view(now: number, instancesOf: (service: string, version: string) => number): ViewedCalls[] {
    return [...this.#services.values()]
      .flatMap((versions) => [...versions.values()])
      .flatMap((calls) => {
        const instances = instancesOf(calls.service, calls.version)
        return instances === 0 ? [] : calls.view(now, instances)
      })
      .filter(({ calls }) => calls > 0)
      .sort((a, b) => +b.failing - +a.failing || rateOf(b) - rateOf(a))
  }
}
