import type { VNode } from 'preact'
import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import type { Lever, LeverAuthor } from '../../registry/api/levers.ts'
import { OBEDIENCE_SURVEY_MS, obedienceOf } from '../../registry/api/obedience.ts'
import type { Examination } from '../../registry/operations/doctor/types.ts'
import { duration, nodeLabel, sentence, timeOfDay } from '../data/format.ts'
import { withLabel } from '../data/lever-form.ts'
import { impactOf, isForCluster, textOf, whereOf } from '../data/lever-kinds.ts'
import { isTokenRefused, messageOf, ReadError } from '../data/read-error.ts'
import type { Params } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'
import { Empty, Facts, Panel, ViewTitle } from '../ui/parts.tsx'
import { Question, type Action } from '../ui/question.tsx'
import { SurveyAge, SurveyDoubt } from '../ui/survey-age.tsx'
import { TokenForm } from '../ui/token-form.tsx'
import { useKeptFocus } from '../ui/use-kept-focus.ts'
import { useSurvey, type Survey } from '../ui/use-survey.ts'
import { LeverForm, type Draft } from './lever-form.tsx'
import { Description, UnknownName, useIdleWarning } from './lever-notes.tsx'

/** What the last request has done. A note with `lever` is true only while that lever is in force. */
interface Note {
  readonly text: string
  readonly lever?: string
  /** The values of the form from which that lever was pulled. */
  readonly form?: Params
  readonly isError?: boolean
}

/** An action that resolves with its note. */
type LeverAction = Omit<Action, 'run' | 'details'> & {
  readonly details: (survey: Survey<Examination>) => VNode
  readonly run: () => Promise<Note>
}

/** Says which nodes obey the levers of an author. */
function Obeying({
  author,
  survey,
}: {
  readonly author: string
  readonly survey: Survey<Examination>
}): VNode {
  if (survey.error !== undefined)
    return <p class="banner warn">It is not known which nodes obey the lever: {sentence(survey.error)}</p>
  if (survey.value === undefined || survey.doubt === 'old')
    return <p class="soft">Asking which nodes obey the lever…</p>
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
  const page = usePage()
  const { api, store, levers, adminToken, setAdminToken, route, setParams } = page
  const [action, setAction] = useState<LeverAction>()
  const [refusal, setRefusal] = useState('')
  const [note, setNote] = useState<Note>()
  const survey = useSurvey(() => api.examine(OBEDIENCE_SURVEY_MS), page)
  const isNoteTrue = note?.lever === undefined || levers?.some(({ id }) => id === note.lever)
  useKeptFocus()
  // A filled form invites a second pull. An answer may come late, when the user is typing the next lever.
  useLayoutEffect(() => {
    if (note?.form === route.params)
      setParams(Object.fromEntries(Object.keys(note.form).map((name) => [name, ''])))
  }, [note])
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
      .finally(() => store.refreshLevers())
  const pull = (draft: Draft): void =>
    ask({
      question: `Pull this lever ${whereOf(draft)}?`,
      details: (latest) => <Review draft={draft} survey={latest} />,
      answer: 'Pull the lever',
      run: async () => {
        const { id } = await api.pull(draft, adminToken).catch((error: unknown) => {
          if (!(error instanceof ReadError)) throw error
          throw new ReadError(error.status, withLabel(draft.kind, error.message), error.code)
        })
        return { text: 'The lever is pulled.', lever: id, form: route.params }
      },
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
        <SurveyAge survey={survey} />
      </ViewTitle>
      <div class="columns">
        <Panel title="In force">
          {levers?.length ? (
            <ul class="levers">
              {levers.map((lever) => (
                <li key={lever.id}>
                  <LeverText lever={lever} />
                  {adminToken !== '' && (
                    <button type="button" onClick={() => release(lever)}>
                      Release…
                    </button>
                  )}
                  <IdleWarning lever={lever} />
                  <UnknownName lever={lever} />
                  {isForCluster(lever) && <Obeying author={lever.by.id} survey={survey} />}
                </li>
              ))}
            </ul>
          ) : (
            <Empty>
              {levers ? 'No lever is in force. Lookups follow what the nodes say.' : 'Reading the levers…'}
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
      <SurveyDoubt survey={survey} />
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
function Review({ draft, survey }: { readonly draft: Draft; readonly survey: Survey<Examination> }): VNode {
  const { services, status } = usePage()
  const impact = useMemo(() => impactOf(draft, services), [draft, services])
  const warning = useIdleWarning(draft)
  return (
    <>
      <Facts
        facts={[
          ['What', <Description lever={draft} />],
          ['Why', draft.reason],
          ['Ends after', `${duration(draft.forMs)}, ${earlyEndOf(status.node)}`],
        ]}
      />
      {warning === undefined ? (
        impact && <p class={`banner ${impact.isGrave ? 'bad' : 'neutral'}`}>{impact.text}</p>
      ) : (
        <p class="banner warn">{warning}</p>
      )}
      <UnknownName lever={draft} />
      {warning === undefined && textOf(draft, 'instance') !== undefined && (
        <p class="soft">If the process of this instance restarts, it gets calls again.</p>
      )}
      {isForCluster(draft) && <Obeying author={status.node.id} survey={survey} />}
    </>
  )
}

const earlyEndOf = ({ id, name }: LeverAuthor): string => `or when ${nodeLabel(id, name)} closes or restarts`

function IdleWarning({ lever }: { readonly lever: Lever }): VNode | undefined {
  const warning = useIdleWarning(lever)
  return warning === undefined ? undefined : <p class="banner warn">{warning}</p>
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
        {duration(left)}, <bdi>{earlyEndOf(by)}</bdi>.
      </p>
    </div>
  )
}
