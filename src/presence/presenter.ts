import { ChurnMap } from '../base/churn-map.ts'
import { isError } from '../base/realms.ts'
import type { JsonObject } from '../core/json.ts'
import { RollcallError } from '../base/errors.ts'
import { warnOfError } from '../base/masked-error.ts'
import type { Clock } from '../base/time/clock.ts'
import { hasMethods, printValue } from '../base/validation.ts'
import { checkedMeta } from './arguments.ts'
import type { FeedSource } from './feed.ts'
import { Fetcher } from './fetcher.ts'
import { group, type Fetched } from './messages.ts'
import { withFields, type Row } from './metas.ts'
import type { PresenceShow, ResolvedPresenceOptions } from './options.ts'
import type { PresenceState } from './types.ts'

/** Returns false if nobody listens. */
type OnProblem = (topic: string, error: RollcallError) => boolean

/** One call of `fetch`, for all feeds of a topic that ask before it starts. */
interface Call {
  readonly rows: Map<string, Row>
  readonly result: Promise<Fetched>
  hasStarted: boolean
  isRetry: boolean
}

/** Prepares metas for browsers, by the options `show` and `fetch`. Reports their failures. */
export class Presenter {
  readonly fetch: FeedSource['fetch']
  readonly #show: PresenceShow | undefined
  readonly #fetcher: Fetcher | undefined
  readonly #onProblem: OnProblem
  readonly #lastCalls = new ChurnMap<string, Call>()
  /** The codes of failures that need no further warning. */
  readonly #failing = new Set<string>()
  #isClosed = false

  constructor({ show, fetch, fetchTimeoutMs }: ResolvedPresenceOptions, clock: Clock, onProblem: OnProblem) {
    const fetcher = fetch && new Fetcher(fetch, fetchTimeoutMs, clock)
    this.#show = show
    this.#fetcher = fetcher
    this.#onProblem = onProblem
    this.fetch =
      fetcher &&
      ((topic, rows, isRetry) => {
        const call = this.#nextCall(fetcher, topic)
        for (const row of rows) call.rows.set(row.meta.phx_ref, row)
        call.isRetry &&= isRetry
        return call.result
      })
  }

  show(topic: string, rows: Row[]): Row[] {
    if (this.#show === undefined) return rows
    return rows.map((row) => ({ key: row.key, meta: withFields(row.meta, this.#shownFields(topic, row)) }))
  }

  /** Rejects as `Fetcher.run`. */
  async state(topic: string, rows: Row[]): Promise<PresenceState> {
    const shown = this.show(topic, rows)
    return group(shown, shown.length === 0 ? undefined : await this.#fetcher?.run(topic, shown))
  }

  close(): void {
    this.#isClosed = true
    this.#fetcher?.close()
  }

  #shownFields(topic: string, { key, meta }: Row): JsonObject {
    try {
      const fields = this.#show?.call(undefined, { ...meta }, key, topic)
      // The result goes to browsers and not to other nodes, so `maxMetaBytes` does not apply.
      if (!hasMethods(fields, ['then'])) return checkedMeta(fields, Infinity)
      Promise.resolve(fields).catch(() => undefined)
      throw new Error('it must not be async')
    } catch (cause) {
      const why = isError(cause) ? cause.message : printValue(cause)
      const message = `show for ${printValue(key)} in ${printValue(topic)} failed: ${why}`
      this.#report(topic, new RollcallError('ROLLCALL_PRESENCE_SHOW', message, { cause }))
      return {}
    }
  }

  #nextCall(fetcher: Fetcher, topic: string): Call {
    const last = this.#lastCalls.get(topic)
    if (last?.hasStarted === false) return last
    const result = Promise.resolve(last?.result).then(() => this.#run(fetcher, topic, call))
    const call: Call = { rows: new Map(), result, hasStarted: false, isRetry: true }
    this.#lastCalls.set(topic, call)
    return call
  }

  async #run(fetcher: Fetcher, topic: string, call: Call): Promise<Fetched> {
    call.hasStarted = true
    const rows = [...call.rows.values()]
    try {
      if (this.#isClosed) return fetcher.hidden.fallback(rows)
      const fetched = await fetcher.run(topic, rows)
      this.#failing.delete('ROLLCALL_PRESENCE_FETCH')
      return fetched
    } catch (error) {
      if (!call.isRetry) this.#report(topic, error as RollcallError)
      return fetcher.hidden.fallback(rows)
    } finally {
      if (this.#lastCalls.get(topic) === call) this.#lastCalls.delete(topic)
    }
  }

  #report(topic: string, error: RollcallError): void {
    if (!this.#onProblem(topic, error) && !this.#failing.has(error.code)) warnOfError(error)
    this.#failing.add(error.code)
  }
}
