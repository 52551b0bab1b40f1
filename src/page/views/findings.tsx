import { Fragment, type VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Finding } from '../../registry/operations/doctor/types.ts'
import { duration, nodeLabel, number, timeOfDay, type Tone } from '../data/format.ts'
import { clock } from '../ui/clock.ts'
import { usePage } from '../ui/page-context.ts'
import { Facts, NodeLink, ServiceLink, Tag } from '../ui/parts.tsx'
import { useKeptFocus } from '../ui/use-kept-focus.ts'

/** A view that opens uses an examination of this age, and does not ask all nodes again. */
const MAX_AGE_MS = 30_000
/** Time from a change to the next examination. It is also the shortest pause between two, while changes go on. */
const SETTLE_MS = 3_000
const MAX_FINDINGS = 50
const MAX_NODE_LINKS = 10

const TONES: Readonly<Record<Finding['severity'], Tone>> = {
  critical: 'bad',
  warning: 'warn',
  info: 'neutral',
}

/** The button that runs the doctor, and the time of its last run. It runs the doctor when it appears, and after a change. */
export function DoctorControl(): VNode {
  const { value, error, isRunning, doubt, run } = usePage().doctor
  useEffect(() => run(MAX_AGE_MS), [])
  const isDue = doubt === 'changed' && !isRunning && !document.hidden
  useEffect(() => {
    const timer = isDue ? clock.setTimer(() => run(), SETTLE_MS) : undefined
    return () => timer?.cancel()
  }, [isDue])
  const last =
    value &&
    `${number(value.views.length)} of ${number(value.views.length + value.unanswered.length)} nodes answered at ${timeOfDay(value.at)}, in ${duration(value.tookMs)}${value.confirmed ? '' : '. There was no time to ask twice.'}`
  return (
    <p class="doctor">
      <span role="status" class={error && !isRunning ? 'error' : 'soft'}>
        {isRunning ? 'Asking all nodes…' : (error ?? last)}
      </span>
      <button type="button" aria-disabled={isRunning} onClick={() => run()}>
        Run the doctor
      </button>
    </p>
  )
}

/** Says that the result of the doctor may be out of date. */
export function DoctorNote(): VNode | undefined {
  const { value, doubt } = usePage().doctor
  if (value === undefined || doubt === undefined) return undefined
  const time = timeOfDay(value.at)
  const notes = {
    offline: `The doctor ran at ${time}. While the page is offline, it does not know whether this result still holds.`,
    changed: `The cluster has changed since the doctor ran at ${time}. The page runs it again.`,
    old: `This result is old: the doctor ran at ${time}. Run it again.`,
  }
  return <p class="banner warn">{notes[doubt]}</p>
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
