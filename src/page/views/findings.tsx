import { Fragment, type VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Finding } from '../../registry/operations/doctor/types.ts'
import { nodeLabel, number, type Tone } from '../data/format.ts'
import { usePage } from '../ui/page-context.ts'
import { Facts, NodeLink, ServiceLink, Tag } from '../ui/parts.tsx'
import { SurveyAge } from '../ui/survey-age.tsx'
import { useKeptFocus } from '../ui/use-kept-focus.ts'

const MAX_FINDINGS = 50
const MAX_NODE_LINKS = 10

const TONES: Readonly<Record<Finding['severity'], Tone>> = {
  critical: 'bad',
  warning: 'warn',
  info: 'neutral',
}

/** The button that runs the doctor, and the age of its result. */
export function DoctorControl(): VNode {
  const { doctor } = usePage()
  const { value } = doctor
  const who =
    value &&
    `${value.confirmed ? '' : 'There was no time to ask twice. '}${number(value.views.length)} of ${number(value.views.length + value.unanswered.length)} nodes`
  return <SurveyAge survey={doctor} who={who} button="Run the doctor" />
}

/** Tells findings apart from one examination to the next. Their texts cannot, because they have times and counts. */
function keysOf(findings: readonly Finding[]): string[] {
  const subjects = findings.map(({ code, service, nodes }) =>
    JSON.stringify([code, service, nodes.toSorted()]),
  )
  return subjects.map(
    (subject, at) => `${subject} ${subjects.slice(0, at).filter((each) => each === subject).length}`,
  )
}

/** Findings in their order of gravity. Each opens to its evidence, cause and advice. */
export function Findings({ findings }: { readonly findings: readonly Finding[] }): VNode {
  useKeptFocus('.finding')
  const shown = findings.slice(0, MAX_FINDINGS)
  const keys = keysOf(shown)
  return (
    <>
      {shown.map((finding, at) => (
        <FindingItem key={keys[at]} finding={finding} isFirst={at === 0} />
      ))}
      {findings.length > MAX_FINDINGS && (
        <p class="soft">
          The command <code>rollcall doctor</code> lists {number(findings.length - MAX_FINDINGS)} more.
        </p>
      )}
    </>
  )
}

/** A finding that appears at the top is open. After that, only the user opens or closes it. */
function FindingItem({ finding, isFirst }: { readonly finding: Finding; readonly isFirst: boolean }): VNode {
  const { code, severity, summary, evidence, cause, advice, nodes: ids, service, runbook } = finding
  const { nodes } = usePage()
  const [startsOpen] = useState(isFirst)
  const linkTo = (id: string): VNode => (
    <Fragment key={id}>
      <NodeLink id={id} name={nodeLabel(id, nodes.find((node) => node.id === id)?.name ?? '')} />{' '}
    </Fragment>
  )
  return (
    <details class="finding" open={startsOpen}>
      <summary>
        <Tag tone={TONES[severity]}>{severity}</Tag> <bdi>{summary}</bdi>
      </summary>
      <Facts
        facts={[
          [
            'Evidence',
            <ul>
              {evidence.map((line) => (
                <li>
                  <bdi>{line}</bdi>
                </li>
              ))}
            </ul>,
          ],
          ['Likely cause', cause],
          ['What to do', advice],
          ['Service', service && <ServiceLink name={service} />],
          [
            'Nodes',
            ids.length === 0 ? undefined : (
              <>
                {ids.slice(0, MAX_NODE_LINKS).map(linkTo)}
                {ids.length > MAX_NODE_LINKS && `and ${number(ids.length - MAX_NODE_LINKS)} more`}
              </>
            ),
          ],
          ['Runbook', runbook && <code>docs/runbooks/{runbook}.md</code>],
          ['Code', <code>{code}</code>],
        ]}
      />
    </details>
  )
}
