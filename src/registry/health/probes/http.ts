import type { IncomingMessage } from 'node:http'
import type { RequestOptions } from 'node:https'
import { http, https } from '../../../base/node-http.ts'
import { isIP } from 'node:net'
import { isBytes } from '../../../base/realms.ts'
import { clearTimeout, setTimeout } from '../../../base/timers.ts'
import { RollcallError, toError } from '../../../base/errors.ts'
import { argumentError, checkKeys, checkOptions, isRecord } from '../../../base/validation.ts'
import type { Check } from '../types.ts'

export interface HttpProbeOptions {
  /** One or more status codes that pass. Default: 200 to 299. Redirects are not followed. */
  readonly expectStatus?: number | readonly number[] | undefined
  /**
   * A response header that identifies the instance. Without it, another process that now uses the same address would pass.
   * The instance should choose a new `value` at every start. Default header: `x-rollcall-instance`.
   */
  readonly instanceId?: { readonly header?: string | undefined; readonly value: string } | undefined
  /** Default: `GET`. */
  readonly method?: 'GET' | 'HEAD' | undefined
  /** Headers of the request. `Host` replaces the host of the URL in the request, but not in the certificate. */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** For https: the certificates to trust, in PEM format. Default: those that Node trusts. */
  readonly ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined
  /** For https: the name that the certificate must have. It is also sent to the server. Default: the host of the URL. */
  readonly servername?: string | undefined
}

const DEFAULT_HEADER = 'x-rollcall-instance'
/** It keeps a probe out of the requests that `registration.whenReady` counts. */
export const PROBE_HEADER = 'x-rollcall-probe'
/** Some servers refuse a request without the first two. */
const REQUEST_HEADERS = { accept: '*/*', 'user-agent': 'node', [PROBE_HEADER]: '1' }
/** A body may be endless. These bounds leave room for a report or a front page. */
const MAX_BODY_BYTES = 1_048_576
const MAX_BODY_MS = 1_000

/**
 * Creates a check that sends an HTTP request and passes when the response has an expected status. Each run opens
 * a new connection, directly to the server.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`.
 *
 * @param url - an http or https URL without user name and password
 *
 * @example
 * registry.register(service, { health: { readiness: httpProbe('http://localhost:3000/health') } })
 */
export function httpProbe(url: string | URL, options: HttpProbeOptions = {}): Check {
  const target = readUrl(url)
  checkOptions(options, ['expectStatus', 'instanceId', 'method', 'headers', 'ca', 'servername'])
  const { expectStatus, instanceId, method = 'GET' } = options
  const expected = readStatuses(expectStatus)
  const identity = instanceId === undefined ? undefined : readIdentity(instanceId)
  if (!['GET', 'HEAD'].includes(method))
    throw argumentError('The option method', method, 'must be GET or HEAD')
  const headers = { ...REQUEST_HEADERS, ...Object.fromEntries(readHeaders(options.headers)) }
  const request = { method, headers, ...readTls(target, options) }

  return async (signal) => {
    const { statusCode: status = 0, headersDistinct } = await send(target, request, signal)
    if (!(expected?.includes(status) ?? (status >= 200 && status <= 299))) {
      throw new Error(`the response has status ${status}`)
    }
    if (identity === undefined) return
    const found = headersDistinct[identity.header.toLowerCase()]?.join(', ')
    if (found === undefined) throw new Error(`the response has no header ${identity.header}`)
    if (found !== identity.value)
      throw new Error(`another instance answered: ${identity.header} is ${JSON.stringify(found)}`)
  }
}

/** Resolves at the end of the headers. `fetch` does not fit: like a browser, it drops some headers and refuses some ports. */
function send(target: URL, options: RequestOptions, signal: AbortSignal): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = (target.protocol === 'https:' ? https() : http()).request(target, {
      ...options,
      signal,
      agent: false,
    })
    request
      .on('response', (response) => {
        resolve(response)
        discardBody(response)
      })
      .on('upgrade', (response, socket) => {
        resolve(response)
        socket.destroy()
      })
      .on('error', (error) => reject(signal.aborted ? toError(signal.reason) : error))
      .end()
  })
}

/** Servers log an error if a client leaves in the middle of a response. Neither the result nor the process waits for this. */
function discardBody(response: IncomingMessage): void {
  const socket = response.socket.unref()
  const timer = setTimeout(() => socket.destroy(), MAX_BODY_MS).unref()
  socket.once('close', () => clearTimeout(timer))
  let bytes = 0
  response.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    if (bytes > MAX_BODY_BYTES) socket.destroy()
  })
}

function readTls({ protocol, hostname }: URL, { ca, servername }: HttpProbeOptions): RequestOptions {
  if (protocol !== 'https:') {
    if (ca === undefined && servername === undefined) return {}
    throw argumentError(
      'The scheme of the url',
      protocol,
      'must be https: with the options ca and servername',
    )
  }
  if (servername !== undefined && !isServerName(servername))
    throw argumentError('The option servername', servername, 'must be a host name, without a port')
  // Without this option, Node takes the name from the header Host. With '', it checks the address.
  return {
    servername: servername ?? (isServerName(hostname) ? hostname : ''),
    ...(ca !== undefined && { ca: readCa(ca) }),
  }
}

const isServerName = (name: unknown): boolean =>
  typeof name === 'string' && /^[\w.-]+$/.test(name) && isIP(name) === 0

/** Node ignores text that is no certificate, such as the name of a file. */
function readCa(ca: NonNullable<HttpProbeOptions['ca']>): string[] {
  const texts = [ca].flat().map((pem) => (isBytes(pem) ? new TextDecoder().decode(pem) : pem))
  if (
    texts.length > 0 &&
    texts.every((text) => typeof text === 'string' && /-----BEGIN [\w ]*CERTIFICATE-----/.test(text))
  )
    return texts
  // The value is not shown: it may be a private key.
  throw new RollcallError(
    'ROLLCALL_INVALID_ARGUMENT',
    'The option ca must be the content of one or more PEM files with certificates',
  )
}

function readUrl(url: string | URL): URL {
  const rule = 'must be an http or https URL without user name and password'
  if (!URL.canParse(String(url))) throw argumentError('The url', url, rule)
  const target = new URL(url)
  if (!/^https?:$/.test(target.protocol) || target.username !== '' || target.password !== '') {
    throw argumentError('The url', url, rule)
  }
  return target
}

function readStatuses(expectStatus: HttpProbeOptions['expectStatus']): readonly number[] | undefined {
  if (expectStatus === undefined) return undefined
  const statuses = [expectStatus].flat()
  if (statuses.length === 0 || !statuses.every(isStatus)) {
    throw argumentError(
      'The option expectStatus',
      expectStatus,
      'must be one or more status codes from 200 to 599',
    )
  }
  return statuses
}

const isStatus = (value: unknown): boolean =>
  Number.isInteger(value) && (value as number) >= 200 && (value as number) <= 599

function readIdentity(instanceId: NonNullable<HttpProbeOptions['instanceId']>): {
  readonly header: string
  readonly value: string
} {
  checkKeys('The option instanceId', instanceId, ['header', 'value'])
  const { header = DEFAULT_HEADER, value } = instanceId
  if (toHeaders({ [header]: 'x' }) === undefined) {
    throw argumentError('The option instanceId.header', header, 'must be a valid header name')
  }
  // A header loses spaces around its value, so such a value would never match.
  if (typeof value !== 'string' || value === '' || toHeaders({ [header]: value })?.get(header) !== value) {
    throw argumentError(
      'The option instanceId.value',
      value,
      'must be a non-empty string that is valid as a header value, without spaces around it',
    )
  }
  return { header, value }
}

function readHeaders(given: HttpProbeOptions['headers'] = {}): Headers {
  const headers = isRecord(given) ? toHeaders(given) : undefined
  if (headers === undefined)
    throw argumentError('The option headers', given, 'must be an object of valid header names and values')
  return headers
}

function toHeaders(entries: Readonly<Record<string, string>>): Headers | undefined {
  try {
    return new Headers(entries)
  } catch {
    return undefined
  }
}
