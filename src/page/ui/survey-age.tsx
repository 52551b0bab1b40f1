import type { VNode } from 'preact'
import { duration, sentence, timeOfDay } from '../data/format.ts'
import { clock } from './clock.ts'
import type { Survey } from './use-survey.ts'

/** Says how old the answer of a survey is, beside the button that asks again. */
export function SurveyAge({
  survey: { at, error, doubt, isAsking, askAgain },
  who = 'The nodes',
  button = 'Ask again',
}: {
  readonly survey: Survey<unknown>
  /** Who has answered. */
  readonly who?: string | undefined
  readonly button?: string
}): VNode {
  // An offline page is rarely drawn again, so an age would stand still.
  const age =
    at === undefined || doubt === 'offline' ? '' : `, ${duration(Math.max(0, clock.wallNow() - at))} ago`
  return (
    <p class="survey">
      {/* This is no live region, because a screen reader would read each new age aloud. */}
      <span class="soft">
        {at === undefined ? isAsking && 'Asking all nodes…' : `${who} answered at ${timeOfDay(at)}${age}.`}{' '}
        <span role="status" class="error">
          {error && `The page could not ask the nodes: ${sentence(error)}`}
        </span>
      </span>
      <button type="button" aria-disabled={isAsking} onClick={askAgain}>
        {button}
      </button>
    </p>
  )
}

/** Says that the answer of a survey may be out of date. */
export function SurveyDoubt({
  survey: { at, doubt },
}: {
  readonly survey: Survey<unknown>
}): VNode | undefined {
  if (at === undefined || doubt === undefined) return undefined
  const time = timeOfDay(at)
  const notes = {
    offline: `The nodes answered at ${time}. While the page is offline, it does not know whether this result still holds.`,
    changed: `The cluster has changed since the nodes answered at ${time}. The page asks them again.`,
    old: `This result is old: the nodes answered at ${time}. The page asks them again.`,
  }
  return <p class="banner warn">{notes[doubt]}</p>
}
