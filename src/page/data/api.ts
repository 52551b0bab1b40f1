import type { Instance } from '../../registry/api/types.ts'
import type { Explanation } from '../../registry/api/lookups.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import type { TrackerDiagnostics } from '../../tracker/diagnostics/diagnostics.ts'
import type { JournalRecord } from '../../registry/operations/journal/types.ts'
import type { Lever } from '../../registry/api/levers.ts'
import type { Examination, PubSubStatus } from '../../registry/operations/doctor/types.ts'
import { hostAndPort } from './format.ts'
import { parseJson } from './parse-json.ts'
import { ReadError } from './read-error.ts'

/** Long enough for all instances of a large cluster on a slow line. */
const TIMEOUT_MS = 30_000
/** The doctor may take 30 ms for each node. */
const EXAMINE_TIMEOUT_MS = 120_000

interface ApiRequest {
  readonly method?: 'POST' | 'DELETE'
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly signal?: AbortSignal
}

/** Client of the HTTP API that serves this page. All methods reject with `ReadError`, or as `fetch`. */
export class Api {
  readonly #getToken: () => string | undefined

  constructor(getToken: () => string | undefined) {
    this.#getToken = getToken
  }

  async services(): Promise<readonly Instance[]> {
    return (await this.#read<{ readonly services: readonly Instance[] }>('services')).services
  }

  diagnostics(): Promise<TrackerDiagnostics> {
    return this.#read('diagnostics')
  }

  /** Runs the doctor, which asks every node. Without `timeoutMs`, the node chooses the time. */
  examine(timeoutMs?: number): Promise<Examination> {
    const search = timeoutMs === undefined ? '' : `?timeoutMs=${timeoutMs}`
    return this.#read(`cluster${search}`, EXAMINE_TIMEOUT_MS)
  }

  /** Asks every node. '': all pubsubs. */
  async pubsubs(name: string): Promise<readonly PubSubStatus[]> {
    const path = `pubsubs${name && `?name=${encodeURIComponent(name)}`}`
    return (await this.#read<{ readonly pubsubs: readonly PubSubStatus[] }>(path, EXAMINE_TIMEOUT_MS)).pubsubs
  }

  /** The newest records of a service since a time in ms since the epoch, oldest first. */
  async history(service: string, since: number, limit: number): Promise<readonly JournalRecord[]> {
    const search = new URLSearchParams({ service, since: String(since), limit: String(limit) }).toString()
    return (await this.#read<{ readonly records: readonly JournalRecord[] }>(`history?${search}`)).records
  }

  /** The newest records of the journal, oldest first. */
  async lastRecords(limit: number): Promise<readonly JournalRecord[]> {
    return (await this.#read<{ readonly records: readonly JournalRecord[] }>(`history?limit=${limit}`))
      .records
  }

  async levers(): Promise<readonly Lever[]> {
    return (await this.#read<{ readonly levers: readonly Lever[] }>('levers')).levers
  }

  /** The server checks the spec. */
  async pull(spec: object, adminToken: string): Promise<Lever> {
    const headers = { 'content-type': 'application/json' }
    const body = JSON.stringify(spec)
    return (await (
      await this.#fetch('levers', { method: 'POST', headers, body }, adminToken)
    ).json()) as Lever
  }

  async release(id: string, adminToken: string): Promise<void> {
    await this.#fetch(`levers/${pathSegment(id)}`, { method: 'DELETE' }, adminToken)
  }

  /** Their addresses are `host:port`. */
  async nodes(): Promise<readonly NodeInfo[]> {
    const { nodes } = await this.#read<{ readonly nodes: readonly NodeInfo[] }>('nodes')
    return nodes.map((node) => ({ ...node, addresses: node.addresses.map(hostAndPort) }))
  }

  /**
   * Explains for each instance of a service why a lookup would or would not return it.
   *
   * @param query - options of the lookup.
   */
  async explain(name: string, query: Readonly<Record<string, string>>): Promise<readonly Explanation[]> {
    const search = new URLSearchParams(query).toString()
    const path = `explain/${pathSegment(name)}${search && `?${search}`}`
    return (await this.#read<{ readonly explanations: readonly Explanation[] }>(path)).explanations
  }

  /**
   * Opens the event stream.
   *
   * @param lastId - continues after this event. '': starts with new events.
   */
  async events(lastId: string, signal: AbortSignal): Promise<ReadableStream<Uint8Array>> {
    const headers = { accept: 'text/event-stream', ...(lastId && { 'last-event-id': lastId }) }
    const { body } = await this.#fetch('events?status=true', { headers, signal })
    if (body === null) throw new ReadError(200, 'the event stream has no body')
    return body
  }

  async #read<Body>(path: string, timeoutMs = TIMEOUT_MS): Promise<Body> {
    const response = await this.#fetch(path, {
      headers: { accept: 'application/json' },
      signal: AbortSignal.timeout(timeoutMs),
    })
    return parseJson(await response.text()) as Body
  }

  async #fetch(path: string, request: ApiRequest, token = this.#getToken()): Promise<Response> {
    const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` }
    const response = await fetch(`v1/${path}`, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
      ...request,
      headers: { ...request.headers, ...authorization },
    })
    if (!response.ok) throw await readError(response)
    return response
  }
}

/** The message is the detail of the problem, or the status when there is no detail. */
async function readError(response: Response): Promise<ReadError> {
  const problem = (await response.json().catch(() => ({}))) as {
    readonly detail?: unknown
    readonly code?: string
  }
  const { status } = response
  return new ReadError(
    status,
    typeof problem.detail === 'string' ? problem.detail : `the server responded with status ${status}`,
    problem.code,
  )
}

/** Browsers resolve the path segments `.` and `..`, even when they are encoded. */
function pathSegment(name: string): string {
  if (name === '.' || name === '..')
    throw new ReadError(0, `a browser cannot request a service named ${name}`)
  return encodeURIComponent(name)
}
