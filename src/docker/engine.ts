import { once } from 'node:events'
import * as http from 'node:http'
import * as https from 'node:https'
import { json } from 'node:stream/consumers'
import { isRecord } from '../registry/check.ts'
import type { EngineAddress } from './engine-address.ts'

/** The fields of an inspection that the registrar reads. Docker and Podman leave out different ones, or send null. */
export interface Container {
  readonly Id: string
  readonly Name?: string
  readonly Config?: {
    readonly Labels?: Readonly<Record<string, string>> | null
    readonly StopSignal?: string | number
  }
  readonly HostConfig?: { readonly NetworkMode?: string }
  readonly State?: {
    readonly Status?: string
    readonly StartedAt?: string
    readonly Health?: { readonly Status?: string } | null
  }
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<
      Record<string, { readonly IPAddress?: string; readonly GlobalIPv6Address?: string }>
    > | null
    readonly Ports?: Readonly<
      Record<string, readonly { readonly HostIp?: string; readonly HostPort?: string }[] | null>
    > | null
  }
}

/** Something happened to a container. */
export interface ContainerEvent {
  readonly id: string
  /** Docker's word, without what follows a colon. */
  readonly action: string
  /** The number of the signal of a `kill`. Podman does not tell it. */
  readonly signal: number | undefined
}

/** A busy engine needs seconds for a list. */
const REQUEST_TIMEOUT_MS = 10_000
/** The stream of events may be silent for days. Without TCP keep-alive, a router could drop it unnoticed. */
const KEEP_ALIVE_MS = 10_000
/** Events that come all the time and change nothing, such as those of each health check. */
const IGNORED_ACTIONS =
  /^(?:exec|attach|detach|resize|top|copy|archive|extract|export|commit|mount|unmount|sync|init|create)/
/** Podman's own words. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ['died', 'die'],
  ['remove', 'destroy'],
])

const filter = (filters: object): string => `filters=${encodeURIComponent(JSON.stringify(filters))}`

/** The API of Docker or Podman. It sends only GET requests, to the four paths below. All methods reject when `signal` aborts. */
export class Engine {
  readonly #address: EngineAddress

  constructor(address: EngineAddress) {
    this.#address = address
  }

  /** The host name of the engine's machine. '' if a filter before the engine forbids the request. */
  async name(signal: AbortSignal): Promise<string> {
    const info = await this.#read('/info', signal, [403, 404])
    return isRecord(info) && typeof info['Name'] === 'string' ? info['Name'] : ''
  }

  /** The ids of the running and paused containers that have a label with this prefix. */
  async list(labelPrefix: string, signal: AbortSignal): Promise<string[]> {
    const all = await this.#read(
      `/containers/json?all=true&${filter({ status: ['running', 'paused'] })}`,
      signal,
    )
    if (!Array.isArray(all) || !all.every(isRecord)) throw new Error('its list of containers is invalid')
    const isLabelled = ({ Labels }: Record<string, unknown>): boolean =>
      Object.keys(Labels ?? {}).some((label) => label.startsWith(labelPrefix))
    return all.filter(isLabelled).map(({ Id }) => String(Id))
  }

  /** Undefined if there is no such container. */
  async inspect(id: string, signal: AbortSignal): Promise<Container | undefined> {
    const container = await this.#read(`/containers/${encodeURIComponent(id)}/json`, signal, [404])
    if (container === undefined) return undefined
    if (isRecord(container) && container['Id'] === id) return container as unknown as Container
    throw new Error('its description of a container is invalid')
  }

  /** Resolves when the engine has begun to record events. The result ends or throws when the connection does. */
  async events(signal: AbortSignal): Promise<AsyncIterable<ContainerEvent>> {
    const response = await this.#get(`/events?${filter({ type: ['container', 'network'] })}`, signal)
    if (response.statusCode !== 200) throw refusal(response)
    response.socket.setTimeout(0).setKeepAlive(true, KEEP_ALIVE_MS)
    return readEvents(response)
  }

  /** Undefined for one of the statuses in `absent`. */
  async #read(path: string, signal: AbortSignal, absent: readonly number[] = []): Promise<unknown> {
    const response = await this.#get(path, signal)
    if (response.statusCode === 200) return json(response)
    const error = refusal(response)
    if (absent.includes(response.statusCode ?? 0)) return undefined
    throw error
  }

  async #get(path: string, signal: AbortSignal): Promise<http.IncomingMessage> {
    const { isTls, options } = this.#address
    const request = (isTls ? https : http).get({
      ...options,
      path,
      signal,
      agent: false,
      timeout: REQUEST_TIMEOUT_MS,
    })
    request.on('timeout', () => request.destroy(new Error(`no answer within ${REQUEST_TIMEOUT_MS} ms`)))
    // Later errors end the response too.
    request.on('error', () => undefined)
    const [response] = (await once(request, 'response')) as [http.IncomingMessage]
    return response
  }
}

function refusal(response: http.IncomingMessage): Error {
  response.destroy()
  return new Error(`it answers with the status ${String(response.statusCode)}`)
}

/** Each line is one event. */
async function* readEvents(response: http.IncomingMessage): AsyncIterable<ContainerEvent> {
  let rest = ''
  for await (const text of response.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) {
      const event = line.trim() === '' ? undefined : readEvent(JSON.parse(line))
      if (event !== undefined) yield event
    }
  }
}

function readEvent(event: unknown): ContainerEvent | undefined {
  if (!isRecord(event) || !isRecord(event['Actor'])) return undefined
  const { ID, Attributes } = event['Actor']
  const { container, signal } = isRecord(Attributes) ? Attributes : {}
  // In a network event of Docker, the actor is the network. In one of Podman, it is the container.
  const id = event['Type'] === 'network' ? (container ?? ID) : ID
  const [word = ''] = String(event['Action']).split(':')
  if (typeof id !== 'string' || IGNORED_ACTIONS.test(word)) return undefined
  return { id, action: SYNONYMS.get(word) ?? word, signal: signal === undefined ? undefined : Number(signal) }
}
