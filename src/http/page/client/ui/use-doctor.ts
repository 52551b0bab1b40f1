import { useRef, useState } from 'preact/hooks'
import type { Examination } from '../../../../registry/operations/doctor/types.ts'
import type { Api } from '../data/api.ts'
import { messageOf } from '../data/read-error.ts'
import { clock } from './clock.ts'
import type { Reading } from './use-read.ts'

/** The last examination, which all views share. A failed run keeps the examination before it. */
export interface Doctor extends Reading<Examination> {
  readonly isRunning: boolean
  /** Examines the cluster, unless a run is in progress or has started within `maxAgeMs`. */
  readonly run: (maxAgeMs?: number) => void
}

/** The doctor asks every node, so it never runs on a timer. */
export function useDoctor(api: Api): Doctor {
  const [state, setState] = useState<Omit<Doctor, 'run'>>({ isRunning: false })
  const startedAt = useRef(-Infinity)
  const run = (maxAgeMs = 0): void => {
    if (state.isRunning || clock.now() - startedAt.current < maxAgeMs) return
    startedAt.current = clock.now()
    setState({ ...state, isRunning: true })
    api.examine().then(
      (value) => setState({ value, isRunning: false }),
      (error: unknown) => setState({ value: state.value, error: messageOf(error), isRunning: false }),
    )
  }
  return { ...state, run }
}
