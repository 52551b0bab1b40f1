import { TransformStream } from 'node:stream/web'
import { hasTag } from '../../base/realms.ts'
import { inBackground } from '../../base/time/system.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import { lateError } from './attempts.ts'
import { isStream } from './exchange.ts'
import { Incoming, MAX_UNREAD_BYTES, type Head } from './incoming.ts'
import { followsOwner } from './options.ts'
import { closedIf, outgoingOf, without, type Outgoing } from './outgoing.ts'
import { bodyFrom, bodyOf, codingsIn, MAX_CODINGS, responseOf } from './response.ts'
import type { Route } from './route.ts'

/** One response of a call, which may be a redirect. */
interface Answer {
  readonly head: Head
  readonly toResponse: (facts: Parameters<typeof responseOf>[2]) => Response
  readonly discard: () => void
}

// The rules of `fetch`: https://fetch.spec.whatwg.org/#http-redirect-fetch
const REDIRECTS = [301, 302, 303, 307, 308]
const MAX_REDIRECTS = 20
const WITHOUT_BODY = [204, 205, 304]
const BODY_HEADERS = [
  'content-encoding',
  'content-language',
  'content-location',
  'content-type',
  'content-length',
]
const CREDENTIALS = ['authorization', 'proxy-authorization', 'cookie']

const networkError = (why: string): TypeError => new TypeError('fetch failed', { cause: new Error(why) })

/** Does what `fetch` does, but gives each request to a service straight to the caller. `init` must be `isUsual`. */
export async function ownFetch(route: Route, first: URL, init: RequestInit): Promise<Response> {
  const { signal, redirect = 'follow' } = init
  if (signal?.aborted === true && hasTag(init.body, 'ReadableStream'))
    (init.body as ReadableStream).cancel(signal.reason).catch(() => undefined)
  const outgoing = outgoingOf(init)
  let [url, request] = [first, 'then' in outgoing ? await outgoing : outgoing]
  for (let redirects = 0, mayRepeat = true; ;) {
    signal?.throwIfAborted()
    const answer = await ask(route, url, request, signal)
    const { status, statusText, headers } = answer.head
    const isRedirect =
      REDIRECTS.includes(status) && redirect !== 'manual' && (redirect === 'error' || 'location' in headers)
    // With the balance `owner`, the call has made the repeats.
    const isMisdirected: boolean =
      status === 421 && mayRepeat && !isStream(request.body) && !followsOwner(route.plan)
    if (!isRedirect && !isMisdirected && status !== 407)
      return answer.toResponse({
        type: url.origin === first.origin ? 'basic' : 'cors',
        url: url.origin + targetOf(url),
        redirected: redirects > 0,
        status,
        statusText,
      })
    answer.discard()
    mayRepeat = !isMisdirected
    if (isMisdirected) continue
    if (status === 407) throw networkError('proxy authentication required')
    if (redirect === 'error') throw networkError('unexpected redirect')
    if (redirects++ === MAX_REDIRECTS) throw networkError('redirect count exceeded')
    const next = locationOf(answer.head, url)
    request = redirected(request, status, next.origin === url.origin)
    url = next
  }
}

/** Path and query. */
const targetOf = ({ href, origin }: URL): string => href.slice(origin.length).split('#', 1)[0] ?? ''

function locationOf({ headers: { location } }: Head, base: URL): URL {
  // undici gives each byte of a header as one character, but a `Location` may be UTF-8. So its bytes are decoded again.
  const text = Buffer.from([location].flat().join(', '), 'latin1').toString()
  const url = URL.canParse(text, base.href) ? new URL(text, base) : undefined
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.username + url.password !== '')
    throw networkError('the Location of a redirect must be an HTTP URL without credentials')
  return url
}

function redirected({ method, headers, body }: Outgoing, status: number, isSameOrigin: boolean): Outgoing {
  if (status !== 303 && isStream(body)) throw networkError('a stream cannot be sent again after a redirect')
  const kept = isSameOrigin ? headers : without(headers, CREDENTIALS)
  const becomesGet =
    status === 303 ? method !== 'GET' && method !== 'HEAD' : status <= 302 && method === 'POST'
  return becomesGet
    ? { method: 'GET', headers: without(kept, BODY_HEADERS), body: null }
    : { method, headers: kept, body }
}

async function ask(
  route: Route,
  url: URL,
  { method, headers, body }: Outgoing,
  signal: RequestInit['signal'],
): Promise<Answer> {
  const incoming = new Incoming(signal)
  const sent = isStream(body) ? closedIf(body, () => incoming.hasHead) : body
  const request = { origin: url.origin, path: targetOf(url), method, headers, body: sent as never }
  const exchange = route.send(request, incoming, 'own')
  if (exchange === undefined) return await askHost(route, url, { method, headers, body }, signal)
  const head = await incoming.head
  const hasBody = method !== 'HEAD' && !WITHOUT_BODY.includes(head.status)
  return {
    head,
    discard: () => incoming.discard(),
    toResponse(facts) {
      const isRefused = hasBody && codingsIn(head.headers['content-encoding']).length > MAX_CODINGS
      if (!hasBody || isRefused) incoming.discard()
      if (isRefused) throw networkError('too many content-encodings in response')
      const stream = hasBody ? bodyOf(incoming, head, route.failures?.report) : null
      if (stream !== null) exchange.tieContextTo(stream)
      return responseOf(stream, Object.entries(head.headers), facts)
    },
  }
}

/** Keeps the signal of a call alive until its body ends. `AbortSignal.any` lets that of a `Request` be collected. */
const keptSignals = new WeakMap<AbortController, unknown>()

/** A redirect has left the service. */
async function askHost(
  route: Route,
  url: URL,
  request: Outgoing,
  signal: RequestInit['signal'],
): Promise<Answer> {
  const [ofHead, ofBody] = [new AbortController(), new AbortController()]
  let late = ofHead
  const expire = (): void => late.abort(lateError(nameOf(route.service ?? url.host), `at ${url.origin}`))
  const timer =
    route.leftMs === undefined ? undefined : setDeadline(inBackground(route.clock), expire, route.leftMs)
  const signals = AbortSignal.any(signal ? [signal, ofHead.signal] : [ofHead.signal])
  keptSignals.set(ofBody, signal)
  const response = await route.fetchOther(url.href, {
    ...(request as RequestInit),
    redirect: 'manual',
    signal: signals,
  })
  late = ofBody
  const { status, statusText, headers, body } = response
  // The deadline also covers the body. This stream reads ahead, so that a short body is complete in time even if the
  // caller reads it much later.
  const ahead = new TransformStream({ flush: () => timer?.cancel() }, undefined, {
    highWaterMark: MAX_UNREAD_BYTES,
    size: ({ length }: Uint8Array) => length,
  })
  return {
    head: { status, statusText, headers: Object.fromEntries(headers) },
    discard: () => void body?.cancel().catch(() => undefined),
    toResponse: (facts) =>
      responseOf(
        body && bodyFrom(body.pipeThrough(ahead, { signal: ofBody.signal }), route.failures?.report),
        headers,
        facts,
      ),
  }
}
