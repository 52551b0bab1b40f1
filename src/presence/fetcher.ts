import { isError, isMap } from '../base/realms.ts'
import type { JsonObject } from '../core/json.ts'
import { RollcallError } from '../base/errors.ts'
import type { Clock } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { beforeAbort } from '../base/time/waits.ts'
import { isRecord, printValue } from '../base/validation.ts'
import { HiddenFields } from './hidden-fields.ts'
import { group, type Fetched } from './messages.ts'
import type { Row } from './metas.ts'
import type { PresenceFetch } from './options.ts'
import type { PresenceMeta } from './types.ts'

/** Calls the option `fetch`, limits its time, and checks its result. */
export class Fetcher {
  readonly hidden = new HiddenFields()
  readonly #fetch: PresenceFetch
  readonly #timeoutMs: number
  readonly #clock: Clock
  readonly #running = new Set<AbortController>()

  constructor(fetch: PresenceFetch, timeoutMs: number, clock: Clock) {
    this.#fetch = fetch
    this.#timeoutMs = timeoutMs
    this.#clock = clock
  }

  /** Rejects with `ROLLCALL_PRESENCE_FETCH`, or with `ROLLCALL_CLOSED` at `close`. */
  async run(topic: string, rows: readonly Row[]): Promise<Fetched> {
    const controller = new AbortController()
    const { signal } = controller
    const late = (): void => controller.abort(failure(topic, `gave no answer within ${this.#timeoutMs} ms`))
    const timer = setDeadline(this.#clock, late, this.#timeoutMs)
    this.#running.add(controller)
    try {
      return await beforeAbort(this.#call(topic, rows, signal), signal)
    } finally {
      timer.cancel()
      this.#running.delete(controller)
    }
  }

  close(): void {
    for (const controller of this.#running) controller.abort(new RollcallError('ROLLCALL_CLOSED'))
  }

  async #call(topic: string, rows: readonly Row[], signal: AbortSignal): Promise<Fetched> {
    // Copies, because the function may change them.
    const copies = rows.map(({ key, meta }) => ({ key, meta: { ...meta } }))
    try {
      const result = read(await this.#fetch.call(undefined, topic, group(copies), { signal }))
      const changed = rows.filter(({ meta }) =>
        this.hidden.learn(meta, result.metasByRef.get(meta.phx_ref) ?? meta),
      )
      const hasData =
        changed.length > 0 || !this.hidden.isEmpty || [...result.fieldsByKey.values()].some(hasFields)
      return { ...result, outcome: hasData ? 'data' : 'nothing' }
    } catch (cause) {
      const why = isError(cause) ? cause.message : printValue(cause)
      throw failure(topic, `failed: ${why}`, { cause })
    }
  }
}

const failure = (topic: string, what: string, options?: ErrorOptions): RollcallError =>
  new RollcallError('ROLLCALL_PRESENCE_FETCH', `fetch for ${printValue(topic)} ${what}`, options)

function read(result: unknown): Omit<Fetched, 'outcome'> {
  if (!isRecord(result)) throw new Error(`its result must be an object or a Map, not ${printValue(result)}`)
  const fieldsByKey = new Map<string, JsonObject>()
  const metasByRef = new Map<string, PresenceMeta>()
  for (const [key, value] of isMap(result) ? result : Object.entries(result)) {
    // What JSON cannot hold, such as a bigint, must fail here and not in the message.
    const fields: unknown = JSON.parse(JSON.stringify(value ?? {}))
    if (!isRecord(fields)) {
      throw new Error(`its result for ${printValue(key)} must be an object, not ${printValue(fields)}`)
    }
    // The ids of a database are often numbers.
    fieldsByKey.set(String(key), fields as JsonObject)
    for (const meta of [fields['metas']].flat().filter(hasRef)) metasByRef.set(meta.phx_ref, meta)
  }
  return { fieldsByKey, metasByRef }
}

const hasRef = (meta: unknown): meta is PresenceMeta => isRecord(meta) && typeof meta['phx_ref'] === 'string'

const hasFields = (fields: JsonObject): boolean => Object.keys(fields).some((name) => name !== 'metas')
