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
    return this.#services.getOrInsertComputed(
      service,
      () => new BoundedMap(MAX_VERSIONS, (_, calls) => drop(calls)),
    )
  }

  of(service: string, version: string): VersionCalls {
    return this.versionsOf(service).getOrInsertComputed(version, () => new VersionCalls(service, version))
  }

  all(): VersionCalls[] {
    return [...this.#services.values()].flatMap((versions) => [...versions.values()])
  }
}
