import type { VNode } from 'preact'
import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import type { Lever } from '../../registry/api/levers.ts'
import { duration, timeOfDay } from '../data/format.ts'
import { withLabel } from '../data/lever-form.ts'
import { impactOf, isForCluster, textOf, whereOf } from '../data/lever-kinds.ts'
import { isTokenRefused, messageOf, ReadError } from '../data/read-error.ts'
import type { Params } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'
import { Facts, Panel, ViewTitle } from '../ui/parts.tsx'
import { Question, type Action } from '../ui/question.tsx'
import { SurveyAge } from '../ui/survey-age.tsx'
import { TokenForm } from '../ui/token-form.tsx'
import { useKeptFocus } from '../ui/use-kept-focus.ts'
import { LeverForm, type Draft } from './lever-form.tsx'
import { OwnLevers, ReportedLevers } from './lever-lists.tsx'
import { Description, Obeying, UnknownName, useIdleWarning } from './lever-notes.tsx'

/** What the last request has done. A note with `lever` is true only while that lever is in force. */
interface Note {
  readonly text: string
  readonly lever?: string
  /** The values of the form from which that lever was pulled. */
  readonly form?: Params
  readonly isError?: boolean
}

/** An action that resolves with its note. */
type LeverAction = Omit<Action, 'run'> & { readonly run: () => Promise<Note> }

/** The levers in force. Who has the admin token can pull and release them, each after a question. */
export function LeversView(): VNode {
  const { api, store, levers, leverSurvey, adminToken, setAdminToken, route, setParams } = usePage()
  const [action, setAction] = useState<LeverAction>()
  const [refusal, setRefusal] = useState('')
  const [note, setNote] = useState<Note>()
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
      .finally(() => {
        store.refreshLevers()
        leverSurvey.askAgain()
      })
  const pull = (draft: Draft): void =>
    ask({
      question: `Pull this lever ${whereOf(draft)}?`,
      details: <Review draft={draft} />,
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
      details: (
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
        <SurveyAge survey={leverSurvey} />
      </ViewTitle>
      <div class="columns">
        <div class="stack">
          <OwnLevers onRelease={release} />
          <ReportedLevers onRelease={release} />
        </div>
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
          action={{ ...action, run: () => perform(action) }}
          onClose={() => setAction(undefined)}
          onLateFailure={(text) => setNote({ text, isError: true })}
        />
      )}
    </>
  )
}

/** What a lever would do. It follows the cluster, because an instance may fail while the question is open. */
function Review({ draft }: { readonly draft: Draft }): VNode {
  const { services, status } = usePage()
  const impact = useMemo(() => impactOf(draft, services), [draft, services])
  const warning = useIdleWarning(draft)
  return (
    <>
      <Facts
        facts={[
          ['What', <Description lever={draft} />],
          ['Why', draft.reason],
          ['Ends after', duration(draft.forMs)],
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
      {isForCluster(draft) && <Obeying author={status.node.id} />}
    </>
  )
}
