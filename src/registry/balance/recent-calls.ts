import { BoundedMap } from '../../base/bounded-map.ts'
import type { ViewedCalls } from '../../tracker/views/types.ts'
import type { Instance } from '../api/types.ts'
import { versionOf } from '../versions/version.ts'
import type { Comparison, FailingVersion } from './comparison.ts'
import { rateOf, type Trouble } from './trouble.ts'
import { VersionCalls } from './version-calls.ts'

const MAX_SERVICES = 1_024
const MAX_VERSIONS = 8

export const FAILING_VERSION_ADVICE =
  'Stop the rollout, and read the log of this version. With the option safeRollouts, calls go to a better version while one runs'

export interface CallWarnings {
  /** Called once for a version. */
  failingVersion(service: string, version: string, failing: FailingVersion): void
  /** Called once for a service. */
  mixedMajors(service: string, versions: readonly string[]): void
}

/** The latest calls of this process by service and version, and the warnings about them. */
export class RecentCalls {
  readonly #services = new BoundedMap<string, Map<string, VersionCalls>>(MAX_SERVICES)
  readonly #mixed = new WeakSet<object>()
  readonly #warnings: CallWarnings | undefined

  constructor(warnings: CallWarnings | undefined) {
    this.#warnings = warnings
  }

  versionsOf(service: string): Map<string, VersionCalls> {
    let versions = this.#services.get(service)
    if (versions === undefined) this.#services.set(service, (versions = new BoundedMap(MAX_VERSIONS)))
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
    this.#warnings?.mixedMajors(calls.service, [other.version, calls.version])
  }

  /** @param canProve - whether lower versions get calls when this one fails. If not, a suspicion is all there will be. */
  blame(
    instance: Pick<Instance, 'id' | 'name' | 'version'>,
    trouble: Trouble,
    comparison: Comparison,
    canProve: boolean,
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
    if (calls.isReported) return
    const failing =
      proof ?? (canProve && calls.hasSucceeded ? undefined : comparison.suspicionOf(version, trouble))
    if (failing === undefined) return
    calls.isReported = true
    this.#warnings?.failingVersion(name, version, failing)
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
