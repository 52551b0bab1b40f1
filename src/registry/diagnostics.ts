import type { TrackerDiagnostics } from '../tracker/diagnostics/diagnostics.ts'
import type { Tracker } from '../tracker/tracker.ts'
import type { LookupOutcome } from './lookup/lookup-counts.ts'
import type { CallOutcome } from './api/lookups.ts'
import type { RegistryParts } from './parts.ts'

/** What a registry knows of its own work: the diagnostics of its tracker, and its own. Plain frozen data. */
export interface RegistryDiagnostics extends TrackerDiagnostics {
  readonly services: {
    /** Registrations of this process. */
    readonly registrations: number
    /** Entries of peers that were not a valid service, since the start. */
    readonly rejected: number
    /** Writes of peers that the option `authorize` refused, since the start. */
    readonly unauthorized: number
    /** Instances that this process avoids now because calls to them failed. */
    readonly outliers: number
  }
  readonly levers: {
    /** Levers in force on this node. */
    readonly inForce: number
    /** Orders of peers that were invalid, or did not come from an administrator, since the start. */
    readonly rejected: number
  }
  /** Subscriptions of watches: `for await` loops and listeners. */
  readonly watches: {
    readonly readers: number
    /** Snapshots delivered since the start. */
    readonly snapshots: number
    /** Changes since the start that a busy reader received together with a later one. Counted per reader. */
    readonly coalesced: number
    /** How long the slowest reader has had an unread snapshot, ms. */
    readonly lateMs: number
  }
  /** Results of lookups since the start, including those of selectors and `waitFor`. */
  readonly lookups: Readonly<Record<LookupOutcome, number>>
  /** Results of calls that `pick.report` was told since the start, by service. Above 1,024 services, those that are gone are dropped, and further ones count as `other`. */
  readonly calls: Readonly<Record<string, Readonly<Record<CallOutcome, number>>>>
  /** Answers with a status from 500 to 599, or its equivalent in gRPC, for the same services as `calls`. */
  readonly serverErrors: Readonly<Record<string, number>>
  /** All results of `cachedResolver` together. */
  readonly resolvers: {
    /** Age of the oldest answer that a cache gave in the last one to two minutes, ms. */
    readonly ageMs: number
    /** Cached answers since the start that contained an instance that was gone. */
    readonly staleUses: number
  }
}

/** Cost: proportional to the number of known nodes. */
export function diagnose(tracker: Tracker, parts: RegistryParts): RegistryDiagnostics {
  const { rejected, unauthorized } = parts.announcer
  const { counts, resolvers } = parts.lookups
  const [{ outliers }, calls] = [parts.calls, parts.calls.outcomes.byService]
  const { size: readers, lateMs } = parts.watches
  const { snapshots, coalesced } = parts.watches.counts
  return Object.freeze({
    ...tracker.diagnostics(),
    services: Object.freeze({ registrations: parts.registrations.size, rejected, unauthorized, outliers }),
    levers: Object.freeze({ inForce: parts.levers.list().length, rejected: parts.levers.rejected }),
    watches: Object.freeze({ readers, snapshots, coalesced, lateMs }),
    lookups: Object.freeze({ ...counts }),
    calls: Object.freeze(
      Object.fromEntries(
        [...calls].map(([service, { ok, error }]) => [service, Object.freeze({ ok, error })]),
      ),
    ),
    serverErrors: Object.freeze(
      Object.fromEntries([...calls].map(([service, { serverErrors }]) => [service, serverErrors])),
    ),
    resolvers: Object.freeze(resolvers),
  })
}
