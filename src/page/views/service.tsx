import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Explanation } from '../../registry/api/lookups.ts'
import type { InstanceRow } from '../data/catalog.ts'
import { counted, number, timeOfDay } from '../data/format.ts'
import { hrefOf, type Params } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'
import { Copy, Panel, Tag, ViewTitle } from '../ui/parts.tsx'
import { useRead, type Reading } from '../ui/use-read.ts'
import { Holders, keysColumn } from './held-keys.tsx'
import { BY_NODE, Instances, type NoteColumn } from './instances.tsx'
import { LeverNotes } from './lever-notes.tsx'
import { Health, StatesBar, VersionsBar } from './services.tsx'
import { Timeline } from './timeline.tsx'

/** An explanation contains every instance. For a larger service it is read only when the user asks. */
const MAX_FOLLOWED_INSTANCES = 100
/** One example is shown for each reason and version. The table has the reason of each instance. */
const MAX_EXAMPLES = 8
/** No event tells of holds, so the page asks this often, ms. */
const HOLDS_PERIOD_MS = 5_000
const NO_ROWS: readonly InstanceRow[] = []

/** What a lookup returns, and the situation of the service in which the page asked. */
interface Answer {
  readonly explanations: readonly Explanation[]
  /** The same without the key. Only these count the held keys. */
  readonly ofAll: readonly Explanation[]
  readonly situation: string
  /** Ms since the epoch. */
  readonly at: number
}

/** One service: its instances, what a lookup returns, and its last hour. */
export function ServiceView({ name }: { readonly name: string }): VNode {
  const { api, services, status, route } = usePage()
  const service = services.find((each) => each.name === name)
  const rows = service?.rows ?? NO_ROWS
  const revision = useRevision(rows)
  const requirement = route.params['requirement']?.trim() ?? ''
  const key = route.params['key'] ?? ''
  const [asked, setAsked] = useState(0)
  const isFollowed = rows.length <= MAX_FOLLOWED_INSTANCES
  const situation = [revision, status.frozen, status.isolated].join()
  const explain = async (): Promise<Answer> => {
    const query = requirement === '' ? {} : { version: requirement }
    const [ofAll, ofKey] = await Promise.all([
      api.explain(name, query),
      key === '' ? undefined : api.explain(name, { ...query, balance: 'owner', key }),
    ])
    return { explanations: ofKey ?? ofAll, ofAll, situation, at: Date.now() }
  }
  const explained = useRead(explain, {
    key: isFollowed || asked > 0 || requirement + key !== '' ? `${requirement}\n${key}` : undefined,
    revision: isFollowed ? `${asked} ${situation} ${status.levers.join()}` : asked,
    everyMs: isFollowed ? HOLDS_PERIOD_MS : Infinity,
  })
  const answer = explained.value
  const isOld = !isFollowed && answer !== undefined && answer.situation !== situation
  // Preact does not render an element again that is the same object.
  const [statesBar, versionsBar] = useMemo(
    () => [<StatesBar rows={rows} />, <VersionsBar rows={rows} />],
    [rows],
  )
  const verdicts = useMemo(() => answer && verdictColumn(answer.explanations, isOld), [answer, isOld])
  const keys = useMemo(() => answer && keysColumn(answer.ofAll), [answer])
  return (
    <>
      <ViewTitle title={name}>
        <Copy text={name} what="the name" />
        {service && (
          <p>
            <Health service={service} />
          </p>
        )}
        <a class="button" href={hrefOf('levers', '', { kind: 'shift', service: name })}>
          Pull a lever…
        </a>
      </ViewTitle>
      <LeverNotes service={name} rows={rows} />
      <Instances
        rows={rows}
        first={BY_NODE}
        second={keys}
        last={verdicts}
        empty="No node that is up has an instance of this service. The last hour shows what happened."
      />
      {rows.length > 0 && (
        <div class="columns summary">
          <Panel title="States">{statesBar}</Panel>
          <Panel title="Versions">{versionsBar}</Panel>
        </div>
      )}
      <div class="columns">
        <Panel title="What a lookup returns">
          <LookupForm onAsk={() => setAsked(asked + 1)} />
          {key && answer && <Holders of={key} explanations={answer.explanations} />}
          <Verdicts explained={explained} isFollowed={isFollowed} isOld={isOld} />
        </Panel>
        <Timeline service={name} rows={rows} revision={revision} />
      </div>
    </>
  )
}

/** A number that rises when these rows change, and not when other services do. */
function useRevision(rows: readonly InstanceRow[]): number {
  const [last] = useState({ rows, revision: 0 })
  return useMemo(() => {
    const isSame = (row: InstanceRow, at: number): boolean =>
      row.instance === last.rows[at]?.instance && row.doubt === last.rows[at].doubt
    if (rows.length !== last.rows.length || !rows.every(isSame)) last.revision++
    last.rows = rows
    return last.revision
  }, [rows])
}

function LookupForm({ onAsk }: { readonly onAsk: () => void }): VNode {
  const { route, setParams } = usePage()
  const [drafts, setDrafts] = useState<Params>({})
  const submit = (event: Event): void => {
    event.preventDefault()
    setParams(drafts)
    setDrafts({})
    onAsk()
  }
  const field = (label: string, name: string, placeholder: string): VNode => (
    <label class="words">
      {label}
      <input
        type="text"
        autocomplete="off"
        spellcheck={false}
        placeholder={placeholder}
        value={drafts[name] ?? route.params[name] ?? ''}
        onInput={({ currentTarget }) => setDrafts({ ...drafts, [name]: currentTarget.value })}
      />
    </label>
  )
  return (
    <form class="fields" onSubmit={submit}>
      {field('Requirement', 'requirement', 'any version, or ~> 2.1')}
      {field('Key', 'key', 'to find its holder')}
      <button type="submit">Explain</button>
    </form>
  )
}

const Verdict = ({
  explanation: { returned, reason, text },
  isOld,
}: {
  readonly explanation: Explanation
  readonly isOld: boolean
}): VNode =>
  isOld ? (
    <span class="soft" title={`Out of date: ${text}`}>
      old: {reason}
    </span>
  ) : (
    <span title={text}>
      <Tag tone={returned ? 'good' : 'neutral'}>{reason}</Tag>
    </span>
  )

function verdictColumn(explanations: readonly Explanation[], isOld: boolean): NoteColumn {
  const byId = new Map(explanations.map((each) => [each.instance?.id, each]))
  const cell = ({ instance }: InstanceRow): VNode | undefined => {
    const explanation = byId.get(instance.id)
    return explanation && <Verdict explanation={explanation} isOld={isOld} />
  }
  const noteOf = ({ instance }: InstanceRow): string | undefined => {
    const reason = byId.get(instance.id)?.reason
    return isOld && reason !== undefined ? `old: ${reason}` : reason
  }
  return { title: 'Lookup', width: '1.8fr', cell, noteOf }
}

function Verdicts({
  explained: { value: answer, error },
  isFollowed,
  isOld,
}: {
  readonly explained: Reading<Answer>
  readonly isFollowed: boolean
  readonly isOld: boolean
}): VNode {
  const value = answer?.explanations
  const groups = useMemo(() => {
    const byKind = new Map<string, { readonly example: Explanation; count: number }>()
    for (const example of value ?? []) {
      const kind = `${example.reason} ${example.instance?.version ?? ''}`
      const group = byKind.get(kind) ?? { example, count: 0 }
      byKind.set(kind, group)
      group.count++
    }
    return [...byKind.values()].sort((a, b) => Number(b.example.returned) - Number(a.example.returned))
  }, [value])
  const returned = groups.reduce((sum, { example, count }) => sum + (example.returned ? count : 0), 0)
  const summary =
    value === undefined
      ? ''
      : value.length === 0
        ? 'No instance of this service is known.'
        : `A lookup on this node ${isOld ? 'could' : 'can'} return ${number(returned)} of ${counted(value.length, 'instance')}.`
  return (
    <>
      <p id="explain-summary" role="status" class={error && 'error'}>
        {error ?? summary}
      </p>
      {isOld && answer ? (
        <p class="banner warn">
          This answer is old: the service has changed since {timeOfDay(answer.at)}. Press Explain again.
        </p>
      ) : (
        !isFollowed && (
          <p class="soft">
            This service is large, so the page asks only when you press Explain.
            {answer && ` This answer is from ${timeOfDay(answer.at)}.`}
          </p>
        )
      )}
      <ul class="lines" id="explanations">
        {groups.slice(0, MAX_EXAMPLES).map(({ example, count }) => (
          <li>
            <Verdict explanation={example} isOld={isOld} />
            <span>
              <bdi>{example.text}</bdi>
              {count > 1 && <span class="soft"> (and {number(count - 1)} more)</span>}
            </span>
          </li>
        ))}
      </ul>
    </>
  )
}
