import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Lever } from '../../registry/api/levers.ts'
import { OBEDIENCE_SURVEY_MS, obedienceOf } from '../../registry/api/obedience.ts'
import type { Examination } from '../../registry/operations/doctor/types.ts'
import { duration, nodeLabel, sentence, timeOfDay } from '../data/format.ts'
import { describeLever, impactOf, LEVER_KINDS, specOf, textOf, type LeverData } from '../data/lever-kinds.ts'
import { fingerprintOf } from '../data/node-health.ts'
import { isTokenRefused, messageOf } from '../data/read-error.ts'
import { hrefOf } from '../data/route.ts'
import type { InstanceRow } from '../data/catalog.ts'
import { usePage } from '../ui/page-context.ts'
import { Empty, Facts, Panel, ViewTitle } from '../ui/parts.tsx'
import { Question, type Action } from '../ui/question.tsx'
import { TokenForm } from '../ui/token-form.tsx'
import { useRead, type Reading } from '../ui/use-read.ts'

const MINUTES = [5, 15, 30, 60, 240]
const DEFAULT_MINUTES = '15'

/** A lever that the form has prepared. */
type Draft = LeverData & { readonly reason: string; readonly forMs: number }

/** What the last request has done. A note with `lever` is true only while that lever is in force. */
interface Note {
  readonly text: string
  readonly lever?: string
  readonly isError?: boolean
}

/** An action that resolves with its note. */
type LeverAction = Omit<Action, 'run' | 'details'> & {
  readonly details: (survey: Reading<Examination>) => VNode
  readonly run: () => Promise<Note>
}

function Description({ lever }: { readonly lever: LeverData }): VNode {
  const { services, nodes } = usePage()
  return <bdi>{useMemo(() => describeLever(lever, { services, nodes }), [lever, services, nodes])}</bdi>
}

const isForCluster = ({ scope }: LeverData): boolean => scope !== 'node'

const whereOf = (lever: LeverData): string => (isForCluster(lever) ? 'for the cluster' : 'on this node only')

/**
 * Asks all nodes for their administrators: when a question opens or closes, and when a node changes. A node can also reload
 * its list, which no event tells, so it asks every 30 s too.
 */
function useSurvey(isAsking: boolean): Reading<Examination> {
  const { api, nodes, levers } = usePage()
  return useRead(() => api.examine(OBEDIENCE_SURVEY_MS), {
    key: isAsking || levers.value?.some(isForCluster) ? 'survey' : undefined,
    revision: `${isAsking} ${fingerprintOf(nodes)}`,
    minIntervalMs: 5_000,
    everyMs: 30_000,
  })
}

/** Says which nodes obey the levers of an author. */
function Obeying({
  author,
  survey,
}: {
  readonly author: string
  readonly survey: Reading<Examination>
}): VNode {
  if (survey.error !== undefined)
    return <p class="banner warn">It is not known which nodes obey the lever: {sentence(survey.error)}</p>
  if (survey.value === undefined) return <p class="soft">Asking which nodes obey the lever…</p>
  const { ignoring, unknown, text } = obedienceOf(survey.value, author)
  // A node gets a lever only from its author. So while that is gone, a list of administrators proves nothing.
  if (!survey.value.views.some(({ id }) => id === author))
    return (
      <p class="banner warn">
        Its administrator does not answer. Nodes that have started since then do not have the lever.
        {ignoring > 0 && <bdi> At most {sentence(text)}</bdi>}
      </p>
    )
  return (
    <p class={ignoring > 0 ? 'banner bad' : unknown > 0 ? 'banner warn' : 'soft'}>
      <bdi>{sentence(text)}</bdi>
    </p>
  )
}

/** The levers in force. Who has the admin token can pull and release them, each after a question. */
export function LeversView(): VNode {
  const { api, levers, refreshLevers, adminToken, setAdminToken } = usePage()
  const [action, setAction] = useState<LeverAction>()
  const [refusal, setRefusal] = useState('')
  const [note, setNote] = useState<Note>()
  const survey = useSurvey(action !== undefined)
  const isNoteTrue = note?.lever === undefined || levers.value?.some(({ id }) => id === note.lever)
  const ask = (next: LeverAction): void => {
    setNote(undefined)
    setAction(next)
  }
  /** A token that the server refuses is forgotten, so that its form appears again. */
  const perform = ({ run }: LeverAction): Promise<void> =>
    run()
      .then(setNote, (error: unknown) => {
        if (!isTokenRefused(error)) throw error
        setRefusal(messageOf(error))
        setAdminToken('')
      })
      .finally(refreshLevers)
  const pull = (draft: Draft): void =>
    ask({
      question: `Pull this lever ${whereOf(draft)}?`,
      details: (latest) => <Review draft={draft} survey={latest} />,
      answer: 'Pull the lever',
      run: async () => ({ text: 'The lever is pulled.', lever: (await api.pull(draft, adminToken)).id }),
    })
  const release = (lever: Lever): void =>
    ask({
      question: 'Release this lever?',
      details: () => (
        <Facts
          facts={[
            ['What', <Description lever={lever} />],
            ['Pulled for', lever.reason],
          ]}
        />
      ),
      answer: 'Release the lever',
      run: async () => {
        await api.release(lever.id, adminToken)
        return { text: `You released a lever at ${timeOfDay(Date.now())}.` }
      },
    })
  return (
    <>
      <ViewTitle title="Levers">
        <p role="status" class={note?.isError ? 'error' : 'soft'}>
          {isNoteTrue && note?.text}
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
                  {isForCluster(lever) && <Obeying author={lever.by.id} survey={survey} />}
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
            <LeverForm onReview={pull} />
          )}
        </Panel>
      </div>
      {action && (
        <Question
          action={{ ...action, details: action.details(survey), run: () => perform(action) }}
          onClose={() => setAction(undefined)}
          onLateFailure={(text) => setNote({ text, isError: true })}
        />
      )}
    </>
  )
}

/** What a lever would do. It follows the cluster, because an instance may fail while the question is open. */
function Review({ draft, survey }: { readonly draft: Draft; readonly survey: Reading<Examination> }): VNode {
  const { services, status } = usePage()
  const impact = useMemo(() => impactOf(draft, services), [draft, services])
  return (
    <>
      <Facts
        facts={[
          ['What', <Description lever={draft} />],
          ['Why', draft.reason],
          ['Ends after', duration(draft.forMs)],
        ]}
      />
      {impact && <p class={`banner ${impact.isGrave ? 'bad' : 'neutral'}`}>{impact.text}</p>}
      {isForCluster(draft) && <Obeying author={status.node.id} survey={survey} />}
    </>
  )
}

function LeverText({ lever }: { readonly lever: Lever }): VNode {
  const { reason, by, at, until } = lever
  const left = Math.max(0, until - usePage().status.at)
  return (
    <div>
      <strong>
        <Description lever={lever} />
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
          <a href={hrefOf('levers')}>A lever is in force</a>. <Description lever={lever} />. Reason:{' '}
          <bdi>{lever.reason}</bdi>
        </p>
      ))}
    </>
  )
}

/** Its values are parameters of the address, so a link can prepare a lever. Only a person can pull it. */
function LeverForm({ onReview }: { readonly onReview: (draft: Draft) => void }): VNode {
  const {
    route: { params },
    setParams,
  } = usePage()
  const { kind = 'out-of-service', reason = '', minutes = DEFAULT_MINUTES, scope = 'cluster' } = params
  const bind = (name: string, value = params[name] ?? '') => ({
    value,
    onInput: ({ currentTarget }: { readonly currentTarget: { readonly value: string } }) =>
      setParams({ [name]: currentTarget.value }),
  })
  const submit = (event: Event): void => {
    event.preventDefault()
    onReview({ ...specOf(kind, params), scope, reason, forMs: Number(minutes) * 60_000 })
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
          <option value="cluster">the cluster</option>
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
