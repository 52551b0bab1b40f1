import { BoundedMap } from '../../base/bounded-map.ts'
import { VersionCalls } from './version-calls.ts'

const MAX_SERVICES = 1_024
const MAX_VERSIONS = 8

function drop(calls: VersionCalls): void {
  calls.isDropped = true
}

/** The latest calls of this process, by service and version. */
export class RecentCalls {
  readonly #services = new BoundedMap<string, Map<string, VersionCalls>>(MAX_SERVICES, (_, versions) =>
    versions.forEach(drop),
  )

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

  all(): VersionCalls[] {
    return [...this.#services.values()].flatMap((versions) => [...versions.values()])
  }
}
