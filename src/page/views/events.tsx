import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { addressesOf } from '../data/catalog.ts'
import type { EventLine } from '../data/describe-event.ts'
import { shortIdOf } from '../data/describe-instance.ts'
import { counted, timeOfDay } from '../data/format.ts'
import { wordMatcher } from '../data/words.ts'
import { FilterBar } from '../ui/filter-bar.tsx'
import { usePage } from '../ui/page-context.ts'
import { Empty, Tag, ViewTitle } from '../ui/parts.tsx'
import { InstanceLink } from './instance-link.tsx'

/** The latest events. Those before the page was opened are from the journal of the node. */
export function EventsView(): VNode {
  const { events, services, route } = usePage()
  const addresses = useMemo(() => addressesOf(services.flatMap(({ rows }) => rows)), [services])
  const addressOf = ({ id, address }: NonNullable<EventLine['instance']>): string | undefined =>
    address ?? addresses.get(id)
  const hasWords = wordMatcher(route.params['q'])
  const shown = events.filter(({ at, name, subject, detail, instance }) =>
    hasWords(
      [subject, instance?.name, instance?.nodeName],
      [timeOfDay(at), name, detail, instance && addressOf(instance)],
      instance && [instance.id, shortIdOf(instance.id)],
    ),
  )
  return (
    <>
      <ViewTitle title="Events" />
      <div class="panel">
        <FilterBar hint="event, service, node, instance" result={counted(shown.length, 'event')} />
        {shown.length === 0 && (
          <Empty>{events.length > 0 ? 'No event matches the filter.' : 'Nothing has changed yet.'}</Empty>
        )}
        <ol id="events" class="lines" reversed>
          {shown.map(({ number, at, name, tone, subject, detail, instance }) => (
            <li key={number}>
              <time>{timeOfDay(at)}</time>
              <span>
                <Tag tone={tone}>{name}</Tag>{' '}
                <strong>
                  <bdi>{subject}</bdi>
                </strong>{' '}
                <bdi>{detail}</bdi>
                {instance && (
                  <InstanceLink service={instance.name} id={instance.id} address={addressOf(instance)} />
                )}
              </span>
            </li>
          ))}
        </ol>
      </div>
    </>
  )
}
