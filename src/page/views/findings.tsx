import type { VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import type { Finding } from '../../registry/operations/doctor/types.ts'
import { duration, nodeLabel, number, timeOfDay, type Tone } from '../data/format.ts'
import { clock } from '../ui/clock.ts'
import { usePage } from '../ui/page-context.ts'
import { Facts, NodeLink, ServiceLink, Tag } from '../ui/parts.tsx'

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

/** Findings in their order of gravity. Each opens to its evidence, cause and advice. The first is open. */
export function Findings({ findings }: { readonly findings: readonly Finding[] }): VNode {
  const { nodes } = usePage()
  const linkTo = (id: string): VNode => (
    <>
      <NodeLink id={id} name={nodeLabel(id, nodes.find((node) => node.id === id)?.name ?? '')} />{' '}
    </>
  )
  return (
    <>
      {findings
        .slice(0, MAX_FINDINGS)
        .map(({ code, severity, summary, evidence, cause, advice, nodes: ids, service, runbook }, at) => (
          <details class="finding" open={at === 0}>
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
        ))}
      {findings.length > MAX_FINDINGS && (
        <p class="soft">
          The command <code>rollcall doctor</code> lists {number(findings.length - MAX_FINDINGS)} more.
        </p>
      )}
    </>
  )
}
