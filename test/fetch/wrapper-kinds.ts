// Wrappers of `fetch` as programs write them.
import { AsyncResource } from 'node:async_hooks'
import { createHash, randomUUID } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import PQueue from 'p-queue'
import { currentContext } from '../../src/base/context.ts'

type Wrap = (next: typeof fetch) => typeof fetch

const urlOf = (input: Parameters<typeof fetch>[0]) => new URL(input instanceof Request ? input.url : input)

const changingUrl =
  (change: (url: URL) => void): Wrap =>
  (next) =>
  (input, init) => {
    const url = urlOf(input)
    change(url)
    return next(input instanceof Request ? new Request(url, input) : url.href, init)
  }

/** The signature of a URL without its parameter `signature`. */
export function signatureOf({ pathname, searchParams }: URL) {
  const signed = [...searchParams].filter(([name]) => name !== 'signature')
  return createHash('sha256')
    .update(JSON.stringify([pathname, signed]))
    .digest('hex')
}

const outside = currentContext()

export const WRAPPERS = {
  header: (next) => (input, init) => {
    const headers = new Headers(init?.headers ?? (input as Request).headers)
    headers.set('authorization', 'options')
    return next(input, { ...init, headers })
  },
  request: (next) => (input, init) => {
    const request = new Request(input, init)
    request.headers.set('authorization', 'request')
    return next(request)
  },
  'known options': (next) => (input, init) => {
    if (input instanceof Request) return next(input)
    const { method, headers, body, signal, dispatcher } = init ?? {}
    return next(input, { method, headers, body, signal, dispatcher } as RequestInit)
  },
  'set key': changingUrl((url) => url.searchParams.set('key', 'k')),
  'append key': changingUrl((url) => url.searchParams.append('key', 'k')),
  'append and sort': changingUrl(({ searchParams }) => {
    searchParams.append('language', 'en')
    searchParams.append('key', 'k')
    searchParams.sort()
  }),
  nonce: changingUrl((url) => url.searchParams.set('nonce', randomUUID())),
  signature: changingUrl((url) => {
    url.searchParams.set('nonce', randomUUID())
    url.searchParams.set('signature', signatureOf(url))
  }),
  prefix: changingUrl((url) => (url.pathname = `/v2${url.pathname}`)),
  retry: (next) => (input, init) =>
    next(input instanceof Request ? input.clone() : input, init).catch(() => next(input, init)),
  'time-out': (next) => (input, init) => next(input, { ...init, signal: AbortSignal.timeout(600_000) }),
  merge: (next) => {
    const open = new Map<string, Promise<Response>>()
    return async (input, init) => {
      const { href } = urlOf(input)
      if ((init?.method ?? 'GET') !== 'GET') return next(input, init)
      if (!open.has(href))
        open.set(
          href,
          next(input, init).finally(() => open.delete(href)),
        )
      return (await open.get(href)!).clone()
    }
  },
  /** As p-limit: a call keeps its async context. */
  limit: (next) => {
    const queue = new PQueue({ concurrency: 4 })
    return (input, init) =>
      queue.add(AsyncResource.bind(() => setImmediate().then(() => next(input, init)))) as Promise<Response>
  },
  /** A call that had to wait gets the async context of the call before it. */
  queue: (next) => {
    const queue = new PQueue({ concurrency: 4 })
    return (input, init) => queue.add(() => next(input, init)) as Promise<Response>
  },
  /** As a rate limiter with an interval: a call loses its async context. */
  ticker: (next) => (input, init) =>
    outside.runInAsyncScope(() => setImmediate().then(() => next(input, init))),
  unwrap: (next) => async (input, init) =>
    Response.json(((await (await next(input, init)).json()) as { data: unknown }).data),
  /** As ky: it passes on a `Request`, and the options that this does not show. */
  'request and dispatcher': (next) => async (input, init) => {
    const request = new Request(input, init)
    await setImmediate()
    return next(request.clone(), init?.dispatcher ? { dispatcher: init.dispatcher } : {})
  },
} satisfies Record<string, Wrap>

export type WrapperName = keyof typeof WRAPPERS
