import { useMemo, useRef, useState } from 'preact/hooks'
import type { Examination } from '../../registry/operations/doctor/types.ts'
import type { Api } from '../data/api.ts'
import { fingerprintOf } from '../data/node-health.ts'
import { messageOf } from '../data/read-error.ts'
import type { PageState } from '../data/store.ts'
import { clock } from './clock.ts'
import type { Reading } from './use-read.ts'

/** Many findings, such as failing calls, come and go without an event. So a result is old after this time in any case. */
const OLD_AFTER_MS = 60_000

/** The last examination, which all views share. A failed run keeps the examination before it. */
export interface Doctor extends Reading<Examination> {
  readonly isRunning: boolean
  /** Why the examination may be out of date. `changed`: the page has seen the cluster change since it began. `offline`: it would not see a change. */
  readonly doubt: 'offline' | 'changed' | 'old' | undefined
  /** Examines the cluster, unless a run is in progress or has started within `maxAgeMs`. */
  readonly run: (maxAgeMs?: number) => void
}

interface DoctorState extends Reading<Examination> {
  readonly isRunning: boolean
  /** The situation in which the examination began. */
  readonly situation?: object
}

/** An object that is replaced by each change that the page sees and the doctor reports. */
function useSituation({ nodes, status }: PageState): object {
  const ofNodes = useMemo(() => fingerprintOf(nodes ?? []), [nodes])
  const unavailable = status?.unavailable.map(({ name }) => name).join('\n')
  return useMemo(() => ({}), [ofNodes, unavailable, status?.levers.join(), status?.frozen, status?.isolated])
}

/** The doctor asks every node, so it never runs on a timer. */
export function useDoctor(api: Api, page: PageState): Doctor {
  const [state, setState] = useState<DoctorState>({ isRunning: false })
  const startedAt = useRef(-Infinity)
  const present = useRef<object>({})
  present.current = useSituation(page)
  const run = (maxAgeMs = 0): void => {
    if (state.isRunning || clock.now() - startedAt.current < maxAgeMs) return
    const situation = present.current
    startedAt.current = clock.now()
    setState({ ...state, isRunning: true })
    api.examine().then(
      (value) => setState({ value, situation, isRunning: false }),
      (error: unknown) => setState({ ...state, error: messageOf(error), isRunning: false }),
    )
  }
  const doubtOf = ({ at, tookMs }: Examination): Doctor['doubt'] => {
    if (page.link.kind === 'lost') return 'offline'
    if (state.situation !== present.current) return 'changed'
    return (page.status?.at ?? at) - at - tookMs > OLD_AFTER_MS ? 'old' : undefined
  }
  return { ...state, doubt: state.value && doubtOf(state.value), run }
}
