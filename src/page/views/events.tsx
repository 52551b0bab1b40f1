import type { VNode } from 'preact'
import { wordMatcher } from '../data/filter.ts'
import { counted, timeOfDay } from '../data/format.ts'
import { FilterBar } from '../ui/filter-bar.tsx'
import { usePage } from '../ui/page-context.ts'
import { Empty, Tag, ViewTitle } from '../ui/parts.tsx'

/** The latest events. Those before the page was opened are from the journal of the node. */
export function EventsView(): VNode {
  const { events, route } = usePage()
  const hasWords = wordMatcher(route.params['q'])
  const shown = events.filter(({ name, subject, detail }) => hasWords(`${name} ${subject} ${detail}`))
  return (
    <>
      <ViewTitle title="Events" />
      <div class="panel">
        <FilterBar hint="event, service, node" result={counted(shown.length, 'event')} />
        {shown.length === 0 && (
          <Empty>{events.length > 0 ? 'No event matches the filter.' : 'Nothing has changed yet.'}</Empty>
        )}
        <ol id="events" class="lines" reversed>
          {shown.map(({ number, at, name, tone, subject, detail }) => (
            <li key={number}>
              <time>{timeOfDay(at)}</time>
              <span>
                <Tag tone={tone}>{name}</Tag>{' '}
                <strong>
                  <bdi>{subject}</bdi>
                </strong>{' '}
                <bdi>{detail}</bdi>
              </span>
            </li>
          ))}
        </ol>
      </div>
    </>
  )
}
