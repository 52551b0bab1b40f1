import { backoff } from '../../base/backoff.ts'

/** When a process avoids an instance, and for how long. */
export interface OutlierRules {
  /** Errors in a row after which the instance is avoided. Infinity: never. */
  readonly outlierErrors: number
  /** First duration, ms. Doubles each time. */
  readonly outlierBackoffMs: number
  readonly maxOutlierBackoffMs: number
  /** Whether a `CallSymptom` is an error, instances are compared, and one call tests an instance after its pause. */
  readonly safeRollouts: boolean
}

/** How long an outlier is avoided. The first round is 0. */
export const pauseMsOf = ({ outlierBackoffMs, maxOutlierBackoffMs }: OutlierRules, round: number): number =>
  backoff(outlierBackoffMs, maxOutlierBackoffMs, round)
