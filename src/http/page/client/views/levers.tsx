import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Lever } from '../../../../registry/api/levers.ts'
import { duration, nodeLabel, timeOfDay } from '../data/format.ts'
import { describeLever, impactOf, LEVER_KINDS, specOf, textOf, type LeverData } from '../data/lever-kinds.ts'
import { isTokenRefused, messageOf } from '../data/read-error.ts'
import { hrefOf } from '../data/route.ts'
import type { InstanceRow } from '../data/catalog.ts'
import { usePage } from '../ui/page-context.ts'
import { Empty, Facts, Panel, ViewTitle } from '../ui/parts.tsx'
import { Question, type Action } from '../ui/question.tsx'
import { TokenForm } from '../ui/token-form.tsx'

const MINUTES = [5, 15, 30, 60, 240]
const DEFAULT_MINUTES = '15'

function useDescription(): (lever: LeverData) => string {
  const { nodes } = usePage()
  return (lever) => describeLever(lever, (id) => nodes.find((node) => node.id === id)?.name || id)
}

const whereOf = ({ scope }: LeverData): string =>
  scope === 'node' ? 'on this node only' : 'in the whole cluster'

/** The levers in force. Who has the admin token can pull and release them, each after a question. */
export function LeversView(): VNode {
  const { api, levers, adminToken, setAdminToken } = usePage()
  const describe = useDescription()
  const [action, setAction] = useState<Action>()
  const [refusal, setRefusal] = useState('')
  const [done, setDone] = useState('')
  /** A token that the server refuses is forgotten, so that its form appears again. */
  const ask = (next: Action, result: string): void => {
    const run = (): Promise<void> =>
      next.run().then(
        () => setDone(result),
        (error: unknown) => {
          if (!isTokenRefused(error)) throw error
          setRefusal(messageOf(error))
          setAdminToken('')
        },
      )
    setDone('')
    setAction({ ...next, run })
  }
  const release = (lever: Lever): void =>
    ask(
      {
        question: 'Release this lever?',
        details: (
          <Facts
            facts={[
              ['What', describe(lever)],
              ['Pulled for', lever.reason],
            ]}
          />
        ),
        answer: 'Release the lever',
        run: () => api.release(lever.id, adminToken),
      },
      'The lever is released.',
    )
  return (
    <>
      <ViewTitle title="Levers">
        <p role="status" class="soft">
          {done}
        </p>
      </ViewTitle>
      <div class="columns">
        <Panel title="In force">
          {levers.value?.length ? (
            <ul class="levers">
              {levers.value.map((lever) => (
                <li key={lever.id}>
                  <LeverText lever={lever} />
                  {adminToken !== '' && (
                    <button type="button" onClick={() => release(lever)}>
                      Release…
                    </button>
                  )}
                </li>
              ))}
            </ul>
          ) : (
            <Empty>
              {levers.error ??
                (levers.value
                  ? 'No lever is in force. Lookups follow what the nodes say.'
                  : 'Reading the levers…')}
            </Empty>
          )}
        </Panel>
        <Panel
          title="Pull a lever"
          aside={
            adminToken !== '' && (
              <button type="button" onClick={() => setAdminToken('')}>
                Forget the token
              </button>
            )
          }
        >
          {adminToken === '' ? (
            <>
              <p class="soft">
                Levers need the option <code>adminToken</code> of this node. The page forgets the token when
                you reload or close it.
              </p>
              <TokenForm
                label="Admin token"
                error={refusal}
                takesFocus={refusal !== '' && action === undefined}
                onToken={(token) => {
                  setRefusal('')
                  setAdminToken(token)
                }}
              />
            </>
          ) : (
            <LeverForm onAsk={(next) => ask(next, 'The lever is pulled.')} />
          )}
        </Panel>
      </div>
      {action && <Question action={action} onClose={() => setAction(undefined)} />}
    </>
  )
}

function LeverText({ lever }: { readonly lever: Lever }): VNode {
  const { reason, by, at, until } = lever
  const left = Math.max(0, until - usePage().status.at)
  return (
    <div>
      <strong>
        <bdi>{useDescription()(lever)}</bdi>
      </strong>
      <p>
        <bdi>{reason}</bdi>
      </p>
      <p class="soft">
        Pulled by <bdi>{nodeLabel(by.id, by.name)}</bdi> at {timeOfDay(at)}, {whereOf(lever)}. Ends in{' '}
        {duration(left)}.
      </p>
    </div>
  )
}

/** Says which levers name a service, or act on its instances. */
export function LeverNotes({
  service,
  rows,
}: {
  readonly service: string
  readonly rows: readonly InstanceRow[]
}): VNode {
  const describe = useDescription()
  const acting = useMemo(
    () => new Set(rows.flatMap(({ instance }) => instance.levers?.map(({ id }) => id) ?? [])),
    [rows],
  )
  const levers =
    usePage().levers.value?.filter((lever) => acting.has(lever.id) || textOf(lever, 'service') === service) ??
    []
  return (
    <>
      {levers.map((lever) => (
        <p key={lever.id} class="banner warn">
          <a href={hrefOf('levers')}>A lever is in force</a>. <bdi>{describe(lever)}</bdi>. Reason:{' '}
          <bdi>{lever.reason}</bdi>
        </p>
      ))}
    </>
  )
}

/** Its values are parameters of the address, so a link can prepare a lever. Only a person can pull it. */
function LeverForm({ onAsk }: { readonly onAsk: (action: Action) => void }): VNode {
  const {
    api,
    services,
    adminToken,
    route: { params },
    setParams,
  } = usePage()
  const describe = useDescription()
  const { kind = 'out-of-service', reason = '', minutes = DEFAULT_MINUTES, scope = 'cluster' } = params
  const bind = (name: string, value = params[name] ?? '') => ({
    value,
    onInput: ({ currentTarget }: { readonly currentTarget: { readonly value: string } }) =>
      setParams({ [name]: currentTarget.value }),
  })
  const submit = (event: Event): void => {
    event.preventDefault()
    const spec = { ...specOf(kind, params), scope, reason, forMs: Number(minutes) * 60_000 }
    const impact = impactOf(spec, services)
    onAsk({
      question: `Pull this lever ${whereOf(spec)}?`,
      details: (
        <>
          <Facts
            facts={[
              ['What', describe(spec)],
              ['Why', reason],
              ['Ends after', duration(spec.forMs)],
            ]}
          />
          {impact && <p class={`banner ${impact.isGrave ? 'bad' : 'neutral'}`}>{impact.text}</p>}
        </>
      ),
      answer: 'Pull the lever',
      run: () => api.pull(spec, adminToken),
    })
  }
  return (
    <form class="lever" onSubmit={submit}>
      <label class="whole">
        Lever
        <select aria-label="Lever" required {...bind('kind', kind)}>
          {[...LEVER_KINDS].map(([value, { title }]) => (
            <option value={value}>{title}</option>
          ))}
        </select>
      </label>
      <p class="whole soft">{LEVER_KINDS.get(kind)?.help}</p>
      {LEVER_KINDS.get(kind)?.fields.map(({ name, label, isRequired, unit }) => (
        <label key={name}>
          {label}
          {!isRequired && ' (optional)'}
          <input
            type="text"
            autocomplete="off"
            spellcheck={false}
            required={isRequired}
            {...(unit !== undefined && {
              inputMode: 'decimal',
              pattern: '\\d+(\\.\\d+)?',
              title: 'A number',
            })}
            {...bind(name)}
          />
        </label>
      ))}
      <label class="whole">
        Reason, for the audit log
        <input type="text" required {...bind('reason')} />
      </label>
      <label>
        Ends after
        <select aria-label="Ends after" required {...bind('minutes', minutes)}>
          {MINUTES.map((each) => (
            <option value={each}>{duration(each * 60_000)}</option>
          ))}
        </select>
      </label>
      <label>
        Where
        <select aria-label="Where" required {...bind('scope', scope)}>
          <option value="cluster">the whole cluster</option>
          <option value="node">this node only</option>
        </select>
      </label>
      <p class="whole">
        <button type="submit" class="primary">
          Review…
        </button>
      </p>
    </form>
  )
}
