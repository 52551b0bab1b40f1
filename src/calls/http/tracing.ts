import { keyOfVersion, sharedByCopies } from '../../base/copies.ts'
import type { Instance } from '../../registry/api/types.ts'

/** How a call has ended. */
export interface CallResult {
  /** That of the last attempt. */
  readonly instance: Instance | undefined
  /** Undefined if the caller got no response. */
  readonly status: number | undefined
  /** Undefined if the call has succeeded, or the program has aborted it. */
  readonly failure: Error | undefined
}

/** Runs `start` in the context of a new span, which the attempts inherit. The call reports its end to the function that it gets. */
export type CallTracer = <Started>(
  service: string,
  method: string,
  start: (onEnd: (result: CallResult) => void) => Started,
) => Started

/** By registry. */
export const tracers = (): WeakMap<object, CallTracer> =>
  sharedByCopies(keyOfVersion('tracers'), () => new WeakMap<object, CallTracer>())
