import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import { fingerprintOf } from '../data/node-health.ts'
import { messageOf } from '../data/read-error.ts'
import type { PageState } from '../data/store.ts'
import { isOld, pauseMsOf, type Doubt } from '../data/survey-rule.ts'
import { clock } from './clock.ts'
import type { Reading } from './use-read.ts'

/** The last answer of the nodes. A survey that fails keeps the answer before it. */
export interface Survey<Value> extends Reading<Value> {
  /** When the answer arrived, ms since the epoch. */
  readonly at: number | undefined
  readonly doubt: Doubt | undefined
  readonly isAsking: boolean
  /** Asks now, or right after the survey that is in progress. */
  readonly askAgain: () => void
}

/** What a survey needs to know of the page. */
export type Surroundings = Pick<PageState, 'link' | 'nodes' | 'status'>

/** `situation` is that in which the survey began. `at`: when it ended, ms since the epoch. */
interface Outcome {
  readonly situation: object
  readonly at: number
}

/** An object that is replaced by each change that the page sees and a survey reports. */
function useSituation({ nodes, status }: Surroundings): object {
  const ofNodes = useMemo(() => fingerprintOf(nodes ?? []), [nodes])
  const unavailable = status?.unavailable.map(({ name }) => name).join('\n')
  return useMemo(() => ({}), [ofNodes, unavailable, status?.levers.join(), status?.frozen, status?.isolated])
}

/** Asks every node by the rule of `survey-rule.ts`, while `isWanted`. A hidden tab closes its link, so it does not ask. */
export function useSurvey<Value>(
  ask: () => Promise<Value>,
  page: Surroundings,
  isWanted = true,
): Survey<Value> {
  const [answer, setAnswer] = useState<Outcome & { readonly value: Value }>()
  const [last, setLast] = useState<Outcome & { readonly error?: string }>()
  const [isAsking, setAsking] = useState(false)
  const [isRequested, setRequested] = useState(false)
  const situation = useSituation(page)
  const nodeCount = page.nodes?.length ?? 0
  const run = async (): Promise<void> => {
    setRequested(false)
    setAsking(true)
    try {
      const answered = { value: await ask(), situation, at: clock.wallNow() }
      setAnswer(answered)
      setLast(answered)
    } catch (error) {
      setLast({ error: messageOf(error), situation, at: clock.wallNow() })
    }
    setAsking(false)
  }
  const mayAsk = isWanted && !isAsking && page.link.kind === 'open' && page.nodes !== undefined
  useLayoutEffect(() => {
    if (!mayAsk) return undefined
    const pauseMs = pauseMsOf(nodeCount, last?.situation !== situation || last.error !== undefined)
    // The clock of the computer may have been set back.
    const waitMs =
      last === undefined || isRequested ? 0 : Math.min(pauseMs, last.at + pauseMs - clock.wallNow())
    const timer = clock.setTimer(() => void run(), waitMs)
    return () => timer.cancel()
  }, [mayAsk, isRequested, last, situation])
  const doubtOf = (outcome: Outcome): Doubt | undefined => {
    if (page.link.kind === 'lost') return 'offline'
    if (outcome.situation !== situation) return 'changed'
    return last?.error !== undefined || isOld(clock.wallNow() - outcome.at, nodeCount) ? 'old' : undefined
  }
  return {
    value: answer?.value,
    at: answer?.at,
    error: last?.error,
    doubt: answer && doubtOf(answer),
    isAsking,
    askAgain: () => setRequested(true),
  }
}
