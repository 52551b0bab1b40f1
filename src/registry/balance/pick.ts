import { argumentError } from '../../base/validation.ts'
import { incarnationOf } from '../definition/instance.ts'
import type { Instance } from '../api/types.ts'
import type { CallOutcome, CallSymptom, LookupResult, ServicePick } from '../api/lookups.ts'
import type { CallRecord } from './call-records.ts'
import type { CallTracker } from './call-tracker.ts'
import type { Matching } from './matching.ts'

const isOutcome = (value: unknown): boolean => value === 'ok' || value === 'error'

/** See `ServicePick`. */
export class AcquiredPick implements ServicePick {
  readonly result: LookupResult
  readonly revision: number
  readonly #calls: CallTracker
  readonly #matching: Matching
  readonly #key: string | undefined
  readonly #begun: number
  readonly #begunAt: number | undefined
  #symptom: CallSymptom | undefined
  #isRejected = false
  /** Undefined after the release, and for a miss. */
  #record: CallRecord | undefined

  constructor(
    result: LookupResult,
    revision: number,
    calls: CallTracker,
    matching: Matching,
    key: string | undefined,
  ) {
    this.#key = key
    this.#begun = calls.results
    this.#begunAt = calls.shares.startTiming()
    this.#matching = matching
    this.revision = revision
    this.result = result
    this.#calls = calls
    this.#record = result.ok ? calls.begin(result.service, key) : undefined
  }

  get service(): Instance | undefined {
    return this.result.ok ? this.result.service : undefined
  }

  get incarnation(): number | undefined {
    return this.result.ok ? incarnationOf(this.result.service.id) : undefined
  }

  note(symptom: CallSymptom): void {
    this.#symptom = symptom
    // With `safeRollouts`, the symptom alone makes the call an error. It is counted now, because a caller that never
    // reads the body of an error page would never end the call.
    if (this.#calls.countsSymptoms) this.release()
  }

  endTrial(isRejected = false): void {
    this.#isRejected = isRejected
    if (this.#record !== undefined) this.#calls.endTrial(this.#record)
  }

  report(outcome: CallOutcome): void {
    if (!isOutcome(outcome)) throw argumentError('The outcome', outcome, 'must be one of ok, error')
    this.#end(outcome)
  }

  release(): void {
    this.#end(undefined)
  }

  [Symbol.dispose](): void {
    this.release()
  }

  #end(outcome: CallOutcome | undefined): void {
    const record = this.#record
    this.#record = undefined
    if (record !== undefined)
      this.#calls.end(
        record,
        outcome,
        this.#symptom,
        this.#matching,
        this.#key,
        this.#isRejected,
        this.#begun,
        this.#begunAt,
      )
  }
}
