import { CALL_CHECKS } from './call-checks.ts'
import { HOLD_CHECKS } from './hold-checks.ts'
import { LEVER_CHECKS } from './lever-checks.ts'
import { LINK_CHECKS } from './link-checks.ts'
import { Look, type Observation } from './look.ts'
import { NODE_CHECKS } from './node-checks.ts'
import { OWN_CHECKS } from './own-checks.ts'
import { PUBSUB_CHECKS } from './pubsub-checks.ts'
import { REPLICA_CHECKS } from './replica-checks.ts'
import { SETUP_CHECKS } from './setup-checks.ts'
import { FINDING_CODES, type Finding, type FindingCode, type Severity } from './types.ts'

const CHECKS = [
  ...NODE_CHECKS,
  ...LINK_CHECKS,
  ...REPLICA_CHECKS,
  ...SETUP_CHECKS,
  ...OWN_CHECKS,
  ...CALL_CHECKS,
  ...PUBSUB_CHECKS,
  ...HOLD_CHECKS,
  ...LEVER_CHECKS,
]
const SEVERITIES: readonly Severity[] = ['critical', 'warning', 'info']
/** A silent node may be the cause of the other findings of its severity. */
const ORDER: readonly FindingCode[] = ['no-answer', ...FINDING_CODES]
const MAX_FINDINGS_PER_CODE = 20
const MAX_EVIDENCE = 8

/**
 * The problems that both surveys show, the gravest first. Pure. With the same survey twice, every difference counts.
 *
 * Cost: proportional to the size of the views, plus the square of their number.
 */
export function findProblems(first: Observation, second: Observation): Finding[] {
  const earlier = new Look(first)
  const later = second === first ? earlier : new Look(second)
  return CHECKS.flatMap((check) => limited(check(earlier, later).sort(byGravity))).sort(byGravity)
}

const byGravity = (a: Finding, b: Finding): number =>
  SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) ||
  ORDER.indexOf(a.code) - ORDER.indexOf(b.code)

/** The first findings of one code, with the first lines of their evidence. Each list says how many are left out. */
function limited(findings: readonly Finding[]): Finding[] {
  const others = findings.length - MAX_FINDINGS_PER_CODE
  return findings.slice(0, MAX_FINDINGS_PER_CODE).map((finding, at) => {
    const evidence = finding.evidence.slice(0, MAX_EVIDENCE)
    const more = finding.evidence.length - MAX_EVIDENCE
    const isCut = others > 0 && at === MAX_FINDINGS_PER_CODE - 1
    return {
      ...finding,
      summary: isCut ? `${finding.summary} (and ${others} more findings of this kind)` : finding.summary,
      evidence: more > 0 ? [...evidence, `and ${more} more`] : evidence,
    }
  })
}
