import { unreadyReasonOf, whyNotJoined, type UnreadyReason } from '../tracker/knowledge/reasons.ts'
import type { NodeState } from './api/node.ts'
import type { RegistryParts } from './parts.ts'

/** What calls, `serve`, the HTTP API and the console may use of a registry, beyond its public members. */
export interface RegistryInternals extends Pick<RegistryParts, 'clock' | 'lifecycle' | 'stopRequests'> {
  readonly local: NodeState
  readonly lookups: Pick<RegistryParts['lookups'], 'selectorOfCalls' | 'follow' | 'whyMissed'>
  readonly registrations: Pick<RegistryParts['registrations'], 'serve'>
  readonly unavailable: Pick<RegistryParts['unavailable'], 'has'>
  /** Undefined: the node is ready. */
  readonly unreadyReason: UnreadyReason | undefined
  /** For people. Undefined unless this node is still joining. */
  readonly whyNotJoined: string | undefined
  /**
   * Why a list of the instances would mislead a tool that replaces its own list with it. The feeds answer 503 meanwhile. A node that
   * knows any instance answers 10 s after its start even if it has not joined, or after 30 s if its join is still under way.
   */
  readonly whyListIsIncomplete: string | undefined
}

export const internalsOf = ({
  clock,
  lifecycle,
  stopRequests,
  local,
  lookups,
  registrations,
  unavailable,
}: RegistryParts): RegistryInternals => ({
  ...{ clock, lifecycle, stopRequests, local, lookups, registrations, unavailable },
  get unreadyReason() {
    return unreadyReasonOf(local)
  },
  get whyNotJoined() {
    return whyNotJoined(local)
  },
  get whyListIsIncomplete() {
    const why = whyNotJoined(local)
    return why !== undefined && local.knowledge.has('feeds') && lookups.services().length > 0
      ? undefined
      : why
  },
})
