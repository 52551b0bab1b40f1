import type { Lever } from '../registry/api/levers.ts'
import type { Explanation, LookupHit } from '../registry/api/lookups.ts'
import type { Instance } from '../registry/api/types.ts'
import type { Snapshot } from '../registry/api/watches.ts'
import type { RegistryDiagnostics } from '../registry/diagnostics.ts'
import type { Examination, PubSubStatus } from '../registry/operations/doctor/types.ts'
import type { JournalRecord, PastLookup, UnavailableService } from '../registry/operations/journal/types.ts'
import type { NodeInfo } from '../tracker/types.ts'
import type { RegistrationView } from './routes/leased-registrations.ts'

/** The bodies of responses, by their names in the OpenAPI document. `npm run generate` derives their schemas from these types. */
export interface Shapes {
  readonly Instance: Instance
  readonly Lever: Lever
  readonly Node: NodeInfo
  readonly Hit: LookupHit
  readonly Snapshot: Snapshot
  readonly Explanation: Explanation
  readonly Registration: RegistrationView
  readonly Diagnostics: RegistryDiagnostics
  readonly Examination: Examination
  readonly PubSub: PubSubStatus
  readonly JournalRecord: JournalRecord
  readonly PastLookup: PastLookup
  readonly UnavailableService: UnavailableService
}
