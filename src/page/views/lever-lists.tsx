import type { VNode } from 'preact'
import type { Lever } from '../../registry/api/levers.ts'
import { counted, duration, nodeLabel, number, timeOfDay } from '../data/format.ts'
import { isForCluster, whereOf } from '../data/lever-kinds.ts'
import { usePage } from '../ui/page-context.ts'
import { Empty, Panel } from '../ui/parts.tsx'
import { SurveyDoubt } from '../ui/survey-age.tsx'
import { Description, Obeying, UnknownName, useIdleWarning } from './lever-notes.tsx'

const MAX_NAMES = 10

interface ListProps {
  readonly onRelease: (lever: Lever) => void
}

/** The levers that the node of the page obeys. */
export function OwnLevers({ onRelease }: ListProps): VNode {
  const { levers } = usePage()
  return (
    <Panel title="In force">
      {levers?.length ? (
        <ul class="levers">
          {levers.map((lever) => (
            <li key={lever.id}>
              <LeverHead lever={lever} onRelease={onRelease} />
              <IdleWarning lever={lever} />
              <UnknownName lever={lever} />
              {isForCluster(lever) && <Obeying author={lever.by.id} lever={lever.id} />}
            </li>
          ))}
        </ul>
      ) : (
        <Empty>{levers ? 'No lever is in force on this node.' : 'Reading the levers…'}</Empty>
      )}
    </Panel>
  )
}

/** The levers that only other nodes obey, by their own reports. */
export function ReportedLevers({ onRelease }: ListProps): VNode {
  const { leverSurvey } = usePage()
  const { value, reported } = leverSurvey
  const namesOf = (ids: readonly string[]): string => {
    const names = ids
      .slice(0, MAX_NAMES)
      .map((id) => nodeLabel(id, value?.views.find((view) => view.id === id)?.name ?? ''))
    return `${names.join(', ')}${ids.length > MAX_NAMES ? ` and ${number(ids.length - MAX_NAMES)} more` : ''}`
  }
  const silent = value?.unanswered.filter(({ reason }) => reason !== 'dead').length ?? 0
  return (
    <Panel title="Other nodes still obey">
      {reported.length > 0 ? (
        <ul class="levers">
          {reported.map(({ lever, nodes }) => (
            <li key={lever.id}>
              <LeverHead lever={lever} onRelease={onRelease} />
              <p class="banner warn">
                This node does not have the lever. These nodes report that they obey it:{' '}
                <bdi>{namesOf(nodes)}</bdi>.
              </p>
            </li>
          ))}
        </ul>
      ) : (
        <Empty>
          {value === undefined
            ? 'The other nodes have not answered yet.'
            : value.views.length > 1
              ? 'No node reports a lever that this node lacks.'
              : 'No other node has answered.'}
        </Empty>
      )}
      {silent > 0 && <p class="soft">{counted(silent, 'node')} did not answer, and may obey other levers.</p>}
      <SurveyDoubt survey={leverSurvey} />
    </Panel>
  )
}

function IdleWarning({ lever }: { readonly lever: Lever }): VNode | undefined {
  const warning = useIdleWarning(lever)
  return warning === undefined ? undefined : <p class="banner warn">{warning}</p>
}

function LeverHead({ lever, onRelease }: ListProps & { readonly lever: Lever }): VNode {
  const { status, adminToken } = usePage()
  const { reason, by, at, until } = lever
  return (
    <>
      <div>
        <strong>
          <Description lever={lever} />
        </strong>
        <p>
          <bdi>{reason}</bdi>
        </p>
        <p class="soft">
          Pulled by <bdi>{nodeLabel(by.id, by.name)}</bdi> at {timeOfDay(at)}, {whereOf(lever)}. Ends in{' '}
          {duration(Math.max(0, until - status.at))}.
        </p>
      </div>
      {adminToken !== '' && (
        <button type="button" onClick={() => onRelease(lever)}>
          Release…
        </button>
      )}
    </>
  )
}
