import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { OBEDIENCE_SURVEY_MS } from '../../registry/api/obedience.ts'
import type { Examination } from '../../registry/operations/doctor/types.ts'
import type { Api } from '../data/api.ts'
import type { PageState } from '../data/store.ts'
import { useSurvey, type Survey } from './use-survey.ts'

/** What all nodes say about levers. */
export interface LeverSurvey extends Survey<Examination> {
  /** The levers that only other nodes obey. */
  readonly reported: Examination['reportedLevers']
  /** The node of the page may have lost levers in a restart, and no current answer of other nodes tells whether they remain. */
  readonly isUnsure: boolean
}

/** Whether the node has restarted, and a lever for the cluster that the page saw before that has neither expired nor been released. */
function useMayHaveLostLevers({ nodes, leversUntil, status }: PageState): boolean {
  const self = nodes?.find((node) => node.self)
  const process = self && `${self.id} ${self.incarnation}`
  const seen = useRef({ process, lostUntil: 0 }).current
  if (seen.process !== undefined && seen.process !== process) seen.lostUntil = leversUntil
  seen.process = process
  return status !== undefined && status.at < Math.min(seen.lostUntil, leversUntil)
}

/**
 * A node that restarts loses its levers, but the other nodes keep them. So the page asks not only while the view of the levers
 * `isShown`, but in every view while there may be such levers.
 */
export function useLeverSurvey(api: Api, page: PageState, isShown: boolean): LeverSurvey {
  const mayHaveLost = useMayHaveLostLevers(page)
  const [hasReports, setHasReports] = useState(false)
  const survey = useSurvey(() => api.examine(OBEDIENCE_SURVEY_MS), page, isShown || mayHaveLost || hasReports)
  const { value, doubt } = survey
  // The node may have been rolled back to 0.13.0, which has no such field.
  const { reportedLevers = [] }: Partial<Examination> = value ?? {}
  // This node may have got a lever since the survey.
  const reported = reportedLevers.filter(({ lever }) => !page.levers?.some(({ id }) => id === lever.id))
  useLayoutEffect(() => setHasReports(reported.length > 0), [reported.length])
  const hasOthersAnswered = value !== undefined && doubt === undefined && value.views.length > 1
  return { ...survey, reported, isUnsure: mayHaveLost && !hasOthersAnswered }
}
