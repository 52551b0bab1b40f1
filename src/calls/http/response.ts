import { pipeline, type Transform } from 'node:stream'
import { ReadableStream, type ReadableByteStreamController } from 'node:stream/web'
import * as zlib from 'node:zlib'
import type { Head, Incoming } from './incoming.ts'

/** What the constructor of `Response` does not take, or not with every value that a server can send. */
type Facts = Pick<Response, 'type' | 'url' | 'redirected' | 'status' | 'statusText'>

type Fetched = new (body: ReadableStream | null, facts: Facts) => Response

let fetched: Fetched | undefined

/** The class that `fetch` returns. A framework such as Hono replaces the global one with a class that is derived from it. */
export function platformResponse(from: typeof Response = Response): typeof Response {
  const parent = Object.getPrototypeOf(from) as typeof Response
  return Object.hasOwn(parent, 'redirect') ? platformResponse(parent) : from
}

function classOver(Base: typeof Response): Fetched {
  const facts = Symbol('facts')
  const factsOf = (response: object): Facts | undefined => Reflect.get(response, facts) as Facts | undefined
  // The base class is cast, because the types declare the getters and `clone` of `Response` as fields, which a method
  // cannot override.
  class Own extends (Base as new (...args: unknown[]) => object) {
    constructor(body: ReadableStream | null, given: Facts) {
      super(body, given.status === 200 ? undefined : { status: Math.min(given.status, 599) })
      Reflect.set(this, facts, given)
    }

    clone(): Response {
      const copy = Object.assign(Base.prototype.clone.call(this), { [facts]: factsOf(this) })
      return Object.setPrototypeOf(copy, Own.prototype) as Response
    }
  }
  for (const name of ['type', 'url', 'redirected', 'status', 'statusText'] as const)
    Object.defineProperty(Own.prototype, name, {
      configurable: true,
      enumerable: true,
      // The constructor of `Response` reads the status before the facts are set. The getter of the base class answers
      // then.
      get(this: object): unknown {
        return factsOf(this)?.[name] ?? Reflect.get(Base.prototype, name, this)
      },
    })
  Own.prototype.constructor = Base
  return Own as never
}

/** Returns a `Response` of the platform that looks like one from its `fetch`. */
export function responseOf(
  body: ReadableStream | null,
  headers: Iterable<readonly [string, unknown]>,
  facts: Facts,
): Response {
  const response = new (fetched ??= classOver(platformResponse()))(body, facts)
  const own = response.headers
  for (const [name, values] of headers) {
    if (typeof values === 'string') own.append(name, values)
    else for (const value of values as readonly string[]) own.append(name, value)
  }
  return response
}

/** Where the bytes of a body come from. Its connection keeps it alive until the body ends. */
interface Source {
  cancel(): unknown
}

/**
 * A body that nobody can read any longer must not keep its connection. The source is held weakly, because it can lead
 * back to the body, such as through the stack of an error. That body would never be collected.
 */
const abandoned = new FinalizationRegistry<WeakRef<Source>>((source) => {
  // The stream of a reader may have failed already.
  Promise.resolve(source.deref()?.cancel()).catch(() => undefined)
})

/** Is told of a failure of a body that its call may not notice. */
export type OnFailure = ((reason: unknown) => void) | undefined

/** The decoded body. Between two reads, nothing here keeps the stream alive. */
export function bodyOf(incoming: Incoming, { headers }: Head, onFailure: OnFailure): ReadableStream {
  const decoded = decode(incoming, headers['content-encoding'], onFailure)
  return new ReadableStream({
    type: 'bytes',
    start(controller) {
      if (!incoming.isComplete) incoming.onFailure = follow(incoming, controller)
    },
    async pull(controller) {
      const bytes = decoded === undefined ? await incoming.read() : (await decoded.next()).value
      if (bytes !== undefined) controller.enqueue(decoded === undefined ? bytes : new Uint8Array(bytes))
      if (bytes === undefined || (decoded === undefined && incoming.isRead)) close(controller)
    },
    cancel: incoming.cancel,
  })
}

function close(controller: ReadableByteStreamController): void {
  controller.close()
  // `close` does not end a pending read into the reader's own buffer, so that read is answered with 0 bytes.
  controller.byobRequest?.respond(0)
}

/** Takes over the body of another response. That stream is cancelled when nobody can read the returned one any longer. */
export function bodyFrom(stream: ReadableStream<unknown>, onFailure: OnFailure): ReadableStream {
  const reader = stream.getReader()
  if (onFailure !== undefined) reader.closed.catch(onFailure)
  return new ReadableStream(
    {
      start: (controller) => void reader.closed.catch(follow(reader, controller)),
      async pull(controller) {
        const { done, value } = await reader.read()
        if (done) controller.close()
        else controller.enqueue(value)
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  )
}

/** Cancels the source when the body is garbage collected. Returns a function that fails the body, and does not keep it. */
function follow(source: Source, controller: { error(reason: unknown): void }): (reason: unknown) => void {
  abandoned.register(controller, new WeakRef(source))
  const weak = new WeakRef(controller)
  return (reason) => weak.deref()?.error(reason)
}

type Bytes = AsyncGenerator<Uint8Array<ArrayBuffer>, undefined>

/** Like browsers, these accept data whose end is missing. */
const { Z_SYNC_FLUSH, BROTLI_OPERATION_FLUSH, ZSTD_d_windowLogMax } = zlib.constants
const LENIENT = { flush: Z_SYNC_FLUSH, finishFlush: Z_SYNC_FLUSH }

const DECODERS = new Map<string, (firstByte: number) => Transform>([
  ['gzip', () => zlib.createGunzip(LENIENT)],
  ['x-gzip', () => zlib.createGunzip(LENIENT)],
  // Some servers leave out the header of zlib, whose first four bits are 8.
  ['deflate', (firstByte) => (firstByte % 16 === 8 ? zlib.createInflate : zlib.createInflateRaw)(LENIENT)],
  [
    'br',
    () => zlib.createBrotliDecompress({ flush: BROTLI_OPERATION_FLUSH, finishFlush: BROTLI_OPERATION_FLUSH }),
  ],
  // A frame names the memory that its decoder needs. HTTP allows 8 MiB (RFC 9659, section 3).
  ['zstd', () => zlib.createZstdDecompress({ params: { [ZSTD_d_windowLogMax]: 23 } })],
])

/** Each one multiplies the work that a small body can cause. `fetch` and curl have the same limit. */
export const MAX_CODINGS = 5

export const codingsIn = (header: Head['headers'][string]): string[] =>
  header === undefined ? [] : String(header).toLowerCase().split(',')

/** Undefined if there is no coding, or an unknown one. */
function decode(
  incoming: Incoming,
  header: Head['headers'][string],
  onFailure: OnFailure,
): Bytes | undefined {
  const decoders = codingsIn(header).map((coding) => DECODERS.get(coding.trim()))
  if (decoders.length === 0 || !decoders.every((each) => each !== undefined)) return undefined
  async function* raw(): Bytes {
    for (let bytes; (bytes = await incoming.read()) !== undefined;) yield bytes
  }
  async function* through(source: Bytes, create: (firstByte: number) => Transform): Bytes {
    const { value: first } = await source.next()
    if (first === undefined) return
    const decoder = create(first[0] ?? 0)
    decoder.write(first)
    try {
      yield* pipeline(source, decoder, () => undefined)
    } catch (cause) {
      const isOfDecoder = typeof Reflect.get(Object(cause) as object, 'errno') === 'number'
      const reason = isOfDecoder ? new TypeError('terminated', { cause }) : cause
      incoming.cancel(reason)
      if (isOfDecoder) onFailure?.(reason)
      throw reason
    }
  }
  return decoders.reduceRight(through, raw())
}
