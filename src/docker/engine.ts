import { once } from 'node:events'
import * as http from 'node:http'
import * as https from 'node:https'
import { hostname, release } from 'node:os'
import { json } from 'node:stream/consumers'
import { BoundedMap } from '../base/bounded-map.ts'
import { isLoopback } from '../base/this-host.ts'
import { isRecord } from '../base/validation.ts'
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { backgroundClock } from '../base/time/system.ts'
import { sleep } from '../base/time/waits.ts'
import type { EngineAddress } from './engine-address.ts'

const FAMILIES = ['ipv4', 'ipv6'] as const
type Family = (typeof FAMILIES)[number]

/** The fields of an inspection that the registrar reads. Docker and Podman leave out different ones, or send null. */
export interface Container {
  readonly Id: string
  readonly Name?: string
  readonly Config?: {
    readonly Labels?: Readonly<Record<string, string>> | null
    readonly StopSignal?: string | number
    /** Seconds. Negative: no limit. */
    readonly StopTimeout?: number | null
  }
  readonly HostConfig?: { readonly NetworkMode?: string }
  readonly State?: {
    readonly Status?: string
    readonly StartedAt?: string
    readonly Health?: { readonly Status?: string } | null
  }
  readonly NetworkSettings?: {
    readonly Networks?: Readonly<
      Record<
        string,
        {
          readonly NetworkID?: string
          /** From the description of the network, if the engine tells. */
          readonly Ingress?: boolean | undefined
          /** From there too: the versions of IP in which it is a bridge that only the machine of this process reaches. */
          readonly localFamilies?: readonly Family[]
          readonly Gateway?: string | null
          readonly IPv6Gateway?: string | null
          readonly IPAddress?: string | null
          readonly GlobalIPv6Address?: string | null
        } | null
      >
    > | null
    readonly Ports?: Readonly<
      Record<string, readonly { readonly HostIp?: string; readonly HostPort?: string }[] | null>
    > | null
  }
}

export const isSwarmTask = ({ Config }: Container): boolean =>
  Config?.Labels?.['com.docker.swarm.task.id'] !== undefined

export interface Connection {
  /** The host name of the engine's machine. '' if a filter before the engine forbids the request. */
  readonly name: string
  /** Ends or throws when the connection does. */
  readonly events: AsyncIterable<ContainerEvent>
}

/** Something happened to a container. */
export interface ContainerEvent {
  readonly id: string
  /** Docker's word, without what follows a colon. */
  readonly action: string
  /** The number of the signal of a `kill`. Podman does not tell it. */
  readonly signal: number | undefined
}

/** The version of the API that this code is written for. It is that of Docker 25, and Docker 29.0 accepts no older one. */
const API_MINOR_VERSION = 44
/** The statuses with which an engine refuses a version of its API, or a filter before it refuses a path. */
const PATH_REFUSED = [400, 401, 403, 404, 405]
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

/** Networks whose description is remembered. Compose makes a new one for each start of a project. */
const MAX_NETWORKS = 1_000
/** How long an inspection waits for the description of a network after one has failed, ms. A later one gets the answer. */
const IMPATIENT_MS = 250

const filter = (filters: object): string => `filters=${encodeURIComponent(JSON.stringify(filters))}`

/** The API of Docker or Podman. It sends only GET requests, to the six paths below. All methods reject when `signal` aborts. */
export class Engine {
  readonly #address: EngineAddress
  readonly #timeoutMs: number
  /** The start of each path, such as `/v1.44`. */
  #version = ''
  /** By the id of a network. Each is described once for each connection. */
  readonly #networks = new BoundedMap<string, Promise<unknown>>(MAX_NETWORKS)
  #hasDescriptionFailed = false
  #isOnThisMachine = false

  constructor(address: EngineAddress, timeoutMs = REQUEST_TIMEOUT_MS) {
    this.#address = address
    this.#timeoutMs = timeoutMs
  }

  /** Agrees on a version of the API. Resolves when the engine has begun to record events. */
  async connect(signal: AbortSignal): Promise<Connection> {
    let status: number | undefined
    this.#networks.clear()
    this.#hasDescriptionFailed = false
    for (const version of await this.#versions(signal)) {
      this.#version = version
      const info = await this.#read('/info', signal, PATH_REFUSED)
      const name = isRecord(info) && typeof info['Name'] === 'string' ? info['Name'] : ''
      this.#isOnThisMachine = await this.#runsHere(isRecord(info) ? info : {}, signal)
      const path = `${version}/events?${filter({ type: ['container', 'network'] })}`
      const { response, deadline } = await this.#get(path, signal)
      status = response.statusCode ?? 0
      if (status === 200) {
        deadline.cancel()
        response.socket.setKeepAlive(true, KEEP_ALIVE_MS)
        return { name, events: readEvents(response) }
      }
      response.destroy()
      if (!PATH_REFUSED.includes(status)) break
    }
    throw refusal(status)
  }

  /** The ids of the running and paused containers that have a wanted label. */
  async list(isWanted: (label: string) => boolean, signal: AbortSignal): Promise<string[]> {
    const all = await this.#read(
      `/containers/json?all=true&${filter({ status: ['running', 'paused'] })}`,
      signal,
    )
    if (!Array.isArray(all) || !all.every(isRecord)) throw new Error('its list of containers is invalid')
    const isLabelled = ({ Labels }: Record<string, unknown>): boolean =>
      Object.keys(Labels ?? {}).some(isWanted)
    return all.filter(isLabelled).map(({ Id }) => String(Id))
  }

  /** Undefined if there is no container with this id or name. */
  async inspect(id: string, signal: AbortSignal): Promise<Container | undefined> {
    const container = await this.#read(`/containers/${encodeURIComponent(id)}/json`, signal, [404])
    if (container === undefined) return undefined
    if (!isRecord(container) || typeof container['Id'] !== 'string')
      throw new Error('its description of a container is invalid')
    const described = container as unknown as Container
    await Promise.all(
      Object.entries(described.NetworkSettings?.Networks ?? {}).map(async ([name, network]) => {
        const description = network && (await this.#describeNetwork(network.NetworkID || name, signal))
        if (!network || !isRecord(description)) return
        const localFamilies = FAMILIES.filter(
          (family) => this.#isOnThisMachine && isUnroutedBridge(description, family),
        )
        Object.assign(network, { Ingress: description['Ingress'] === true, localFamilies })
      }),
    )
    return described
  }

  /** Undefined if the engine does not tell. A refusal, as by a filter, is final. After another failure, the next call asks again. */
  #describeNetwork(id: string, signal: AbortSignal): Promise<unknown> {
    const answer = this.#networks.getOrInsertComputed(id, () =>
      this.#read(`/networks/${encodeURIComponent(id)}`, signal, PATH_REFUSED).catch(() => {
        this.#hasDescriptionFailed = true
        this.#networks.delete(id)
      }),
    )
    return this.#hasDescriptionFailed ? Promise.race([answer, sleep(backgroundClock, IMPATIENT_MS)]) : answer
  }

  /** Whether the containers of the engine run on the kernel of this process. False in a doubtful case. */
  async #runsHere(
    { Name, KernelVersion = release() }: Record<string, unknown>,
    signal: AbortSignal,
  ): Promise<boolean> {
    // The socket of Docker Desktop or of a Podman machine leads into a virtual machine.
    if (process.platform !== 'linux' || KernelVersion !== release()) return false
    const { socketPath, host } = this.#address.options
    const own = hostname()
    if (socketPath !== undefined || isLoopback(host ?? '') || Name === own) return true
    // This process may be in a container of the engine, behind a filter. Its host name is then the start of its id.
    if (!/^[\da-f]{12}$/.test(own)) return false
    return (await this.#read(`/containers/${own}/json`, signal, PATH_REFUSED)) !== undefined
  }

  /**
   * The versions to try, the best first. A later engine may accept only its own. Paths without a version are deprecated,
   * but a filter before the engine may allow no others.
   */
  async #versions(signal: AbortSignal): Promise<Set<string>> {
    const { response } = await this.#get('/_ping', signal)
    response.destroy()
    const [newest, major, minor] = /^(\d+)\.(\d+)$/.exec(String(response.headers['api-version'])) ?? []
    if (newest === undefined) return new Set([''])
    const isOlder = major === '1' && Number(minor) < API_MINOR_VERSION
    return new Set([isOlder ? `/v${newest}` : `/v1.${API_MINOR_VERSION}`, `/v${newest}`, ''])
  }

  /** Undefined for one of the statuses in `absent`. */
  async #read(path: string, signal: AbortSignal, absent: readonly number[] = []): Promise<unknown> {
    const { response } = await this.#get(this.#version + path, signal)
    if (response.statusCode === 200) return json(response)
    response.destroy()
    if (absent.includes(response.statusCode ?? 0)) return undefined
    throw refusal(response.statusCode)
  }

  /** The deadline runs until the response ends. */
  async #get(
    path: string,
    signal: AbortSignal,
  ): Promise<{ readonly response: http.IncomingMessage; readonly deadline: Timer }> {
    const { isTls, prefix, options } = this.#address
    const request = (isTls ? https : http).get({ ...options, path: prefix + path, signal, agent: false })
    const giveUp = (): void => void request.destroy(new Error(`no answer within ${this.#timeoutMs} ms`))
    const deadline = setDeadline(backgroundClock, giveUp, this.#timeoutMs)
    // Later errors end the response too.
    request.on('error', () => undefined).on('close', () => deadline.cancel())
    const [response] = (await once(request, 'response')) as [http.IncomingMessage]
    return { response, deadline }
  }
}

/** The options of Docker and Podman with which other machines may reach the containers on a bridge, in both versions of IP. */
const ROUTING_OPTIONS = Object.entries({
  'com.docker.network.bridge.trusted_host_interfaces': /./,
  'com.docker.network.bridge.inhibit_ipv4': /^true$/,
  mode: /^unmanaged$/,
})

function isUnroutedBridge(
  { Driver, Scope, Options, IPAM }: Record<string, unknown>,
  family: Family,
): boolean {
  if (Driver !== 'bridge' || Scope !== 'local') return false
  const options = isRecord(Options) ? Options : {}
  const gatewayMode = options[`com.docker.network.bridge.gateway_mode_${family}`]
  if (gatewayMode === 'routed' || gatewayMode === 'nat-unprotected') return false
  if (ROUTING_OPTIONS.some(([name, routes]) => name in options && routes.test(String(options[name]))))
    return false
  // A routed bridge often has no masquerading, as with flannel. But `dockerd --iptables=false` turns that off too, and nobody
  // routes the subnet that each host has.
  const hasDefaultSubnet = JSON.stringify(IPAM ?? {}).includes('"172.17.0.0/16"')
  return options['com.docker.network.bridge.enable_ip_masquerade'] !== 'false' || hasDefaultSubnet
}

const refusal = (status: number | undefined): Error =>
  new Error(`it answers with the status ${String(status)}`)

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
