import type { Failure, FailureWindows } from './failure-window.ts'
import type { Matching } from './matching.ts'
import type { Result, VersionCalls } from './version-calls.ts'

/** Reads the counts of calls, and has no say in where calls go. */
export interface CallListener {
  /** A failure was added to the window of this version. In a flood of failures, only some are told. */
  failed(calls: VersionCalls, kind: Failure, result: Result, matching: Matching): void
  /** Called a few times a second while an instance of this service has a reduced share. */
  reducing(service: string): void
  /** Called once for a version. */
  calledWithoutRequirement(calls: VersionCalls): void
  /** The failures at one node were taken back, so the version has new windows. */
  recounted(calls: VersionCalls, before: FailureWindows): void
}
