import type { NodeId } from '../../../core/frame.ts'
import type { ExaminedNode, UnansweredNode } from '../../../tracker/views/types.ts'

export type {
  ExaminedNode,
  NoAnswerReason,
  UnansweredNode,
  View,
  ViewedCalls,
  ViewedLever,
  ViewedNode,
  ViewedOptions,
  ViewedService,
} from '../../../tracker/views/types.ts'

/** The codes of all findings. Findings of one severity are listed in this order, except that `no-answer` comes first. */
export const FINDING_CODES = [
  'node-isolated',
  'node-alone',
  'no-ready-instance',
  'failing-version',
  'no-answer',
  'node-refused',
  'heads-differ',
  'zones-disagree',
  'options-conflict',
  'address-unreachable',
  'address-local',
  'one-way-link',
  'node-frozen',
  'node-blocked',
  'node-flapping',
  'name-conflict',
  'clock-offset',
  'library-versions',
  'open-cluster',
] as const

/** What a finding is about. Later versions may add codes. */
export type FindingCode = (typeof FINDING_CODES)[number]

/** `critical`: lookups fail or are wrong now. `warning`: something needs repair. `info`: nothing is broken. */
export type Severity = 'critical' | 'warning' | 'info'

/** One problem of the cluster. The texts are for people, and contain names that other nodes chose. */
export interface Finding {
  readonly code: FindingCode
  readonly severity: Severity
  readonly summary: string
  /** What the nodes reported. At most 9 lines. */
  readonly evidence: readonly string[]
  /** The likely cause. */
  readonly cause: string
  /** What to do. */
  readonly advice: string
  /** The nodes to look at. */
  readonly nodes: readonly NodeId[]
  readonly service?: string
  /** Name of a page in `docs/runbooks`, such as `zero-endpoints`. */
  readonly runbook?: string
}

/** What all nodes believe, and what is wrong. Frozen data that JSON can hold. */
export interface Examination {
  /** When it began, ms since the epoch. */
  readonly at: number
  /** The node that asked. */
  readonly by: { readonly id: NodeId; readonly name: string }
  readonly tookMs: number
  /** The asking node first, then the others by name. */
  readonly views: readonly ExaminedNode[]
  readonly unanswered: readonly UnansweredNode[]
  /** The gravest first. At most 20 of one code. */
  readonly findings: readonly Finding[]
  /** False if `timeoutMs` was too short to ask twice. Then a finding may be a change that is still on its way. */
  readonly confirmed: boolean
}

/** Options of `registry.examine`. */
export interface ExamineOptions {
  /**
   * Longest time for the whole examination: 1,000 to 600,000 ms. Default: 10,000, and more for long broadcast periods or
   * large clusters.
   */
  readonly timeoutMs?: number | undefined
  /** Ends the wait for the result. */
  readonly signal?: AbortSignal | undefined
}
