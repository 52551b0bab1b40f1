import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { JournalRecord } from '../../registry/operations/journal/types.ts'
import { addressesOf, toneOfState, type InstanceRow } from '../data/catalog.ts'
import { counted, timeOfDay, type Tone } from '../data/format.ts'
import { toneOfEvent } from '../data/tones.ts'
import { usePage } from '../ui/page-context.ts'
import { Empty, Panel } from '../ui/parts.tsx'
import { useRead } from '../ui/use-read.ts'
import { InstanceLink } from './instance-link.tsx'

const HOUR_MS = 3_600_000
const MAX_RECORDS = 100

const toneOf = ({ kind, reason, to }: JournalRecord): Tone =>
  to === undefined ? toneOfEvent(kind, reason) : toneOfState(to)

/** The record before such a one has said that the instance is gone, and why. */
const isRepetition = ({ kind, reason }: JournalRecord): boolean =>
  kind === 'outlier_ended' && reason === 'gone'

/** The transitions of a service in the last hour, from the journal of the node. It is read again when `revision` changes. */
export function Timeline({
  service,
  rows,
  revision,
}: {
  readonly service: string
  readonly rows: readonly InstanceRow[]
  readonly revision: number
}): VNode {
  const { api, status } = usePage()
  const since = Math.max(0, Math.floor(status.at - HOUR_MS))
  const { value, error } = useRead(() => api.history(service, since, MAX_RECORDS), { key: service, revision })
  const recent = value?.filter(({ at }) => at >= since) ?? []
  const records = recent.filter((record) => !isRepetition(record))
  const count = `${recent.length === MAX_RECORDS ? 'the newest ' : ''}${counted(records.length, 'change')}`
  // Each key in the filter renders this panel. Preact does not render an element again that is the same object.
  const lines = useMemo(
    () => <Lines service={service} records={records} rows={rows} />,
    [value, records.length, rows],
  )
  return (
    <Panel title="The last hour" aside={records.length > 0 && <span class="soft">{count}</span>}>
      {records.length === 0 ? (
        <Empty>
          {error ??
            (value
              ? 'The journal of this node has no change of this service in the last hour.'
              : 'Reading the journal…')}
        </Empty>
      ) : (
        <>
          <div class="timeline" aria-hidden="true">
            <div>
              {records.map((record) => (
                <i
                  class={toneOf(record)}
                  title={`${timeOfDay(record.at)} ${record.text}`}
                  style={{ left: `${Math.min(100, ((record.at - since) / HOUR_MS) * 100).toFixed(1)}%` }}
                />
              ))}
            </div>
            <span>{timeOfDay(since).slice(0, 5)}</span>
            <span>{timeOfDay(since + HOUR_MS / 2).slice(0, 5)}</span>
            <span>now</span>
          </div>
          {lines}
        </>
      )}
    </Panel>
  )
}

function Lines({
  service,
  records,
  rows,
}: {
  readonly service: string
  readonly records: readonly JournalRecord[]
  readonly rows: readonly InstanceRow[]
}): VNode {
  const addresses = addressesOf(rows)
  return (
    <ol class="lines scrolls" reversed tabIndex={0} aria-label="Changes, newest first">
      {records.toReversed().map((record) => {
        const { at, revision, instance: id, text } = record
        return (
          <li key={[at, revision, id, text].join()}>
            <time class={`dot ${toneOf(record)}`}>{timeOfDay(at)}</time>{' '}
            <span>
              <bdi>{text}</bdi>
              {id !== undefined && <InstanceLink service={service} id={id} address={addresses.get(id)} />}
            </span>
          </li>
        )
      })}
    </ol>
  )
}
