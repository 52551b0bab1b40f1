import { AsyncLocalStorage } from 'node:async_hooks'
import { queueMicrotask } from '../base/timers.ts'
import { markIn } from './call-mark.ts'
import { initOf, isRequest, urlOf } from './request-fields.ts'
import {
  hasOurDispatcher,
  hasSamePlace,
  hrefOf,
  isSameCall,
  isPrepared,
  placeOf,
  repeatsAtMostOnePart,
  type FetchCall,
} from './returned-call.ts'
import { adapted, type Fetch } from './runtime-fetch.ts'
import { WrapperWarnings } from './wrapper-warnings.ts'

/** A call that a client has passed to a later `fetch`. */
interface Passed extends FetchCall {
  readonly by: GlobalFetch
  /** The URL with which it first came back. */
  returnedAs?: string
  /** The wrapper has sent it, or another call, to a dispatcher. */
  isSent?: boolean
}

/** Shows a call that a wrapper leads back to a client. Unused until there is a later `fetch`, because it slows all promises before Node 24. */
const passedOn = new AsyncLocalStorage<Passed>()
/** Does the same in the options of a call, for a wrapper that loses the async context. */
const PASSED = Symbol('rollcall.passed')
/** So many open calls to one place may be one call that goes round in circles, even if the wrapper has answered others. */
const MAX_ROUNDS = 16

const passedOf = (init: RequestInit | undefined): Passed | undefined =>
  (init as { readonly [PASSED]?: Passed } | undefined)?.[PASSED] ?? passedOn.getStore()

/** A dispatcher has got a request. */
export function noteDispatch(): void {
  const passed = passedOn.getStore()
  if (passed !== undefined) passed.isSent = true
}

/**
 * Whether a client has prepared this call already, so that it must keep its dispatcher, and with that its options. It comes directly
 * from that client, or through a wrapper that may have changed its query.
 */
export function isPreparedAlready(call: FetchCall): boolean {
  const passed = passedOf(call.init)
  if (passed === undefined) return isPrepared(call)
  const mayHaveDispatcher = isPrepared(call) || isRequest(call.input)
  return isSameCall(passed, call) || (mayHaveDispatcher && hasSamePlace(passed, call))
}

/**
 * Sends the calls of a client without the option `fetch`, through the global `fetch` of that moment. A call that was given to a
 * wrapper stays there, however long it takes. But the program may have made the client itself the global `fetch`, perhaps inside
 * a wrapper. Once a call has shown that, the client stays with the `fetch` that it found when it was created.
 */
export class GlobalFetch {
  readonly #found = globalThis.fetch
  readonly #first = adapted(this.#found)
  readonly #client: unknown
  readonly #warnings = new WrapperWarnings()
  /** The number of calls that are in a wrapper: by URL for services, and by method and path for ordinary URLs. */
  readonly #open = new Map<string, number>()
  #isInstalled = false
  #later: { readonly global: Fetch; readonly send: Fetch } | undefined

  constructor(client: unknown) {
    this.#client = client
    // `globalThis.fetch = createFetch(registry)`, before anything wraps it.
    queueMicrotask(() => (this.#isInstalled ||= globalThis.fetch === client))
  }

  /** Sends a call with the right `fetch`. If the program has removed the global one, that is the first. */
  send(input: FetchCall['input'], init: RequestInit | undefined): Promise<Response> {
    const global = typeof globalThis.fetch === 'function' ? globalThis.fetch : this.#found
    this.#isInstalled = global !== this.#found && (this.#isInstalled || global === this.#client)
    // A call that the wrapper itself makes would wait for the wrapper, or start the next one without end.
    const isDirect = global === this.#found || this.#isInstalled || passedOf(init) !== undefined
    const send = isDirect ? this.#first : this.#sendOf(global)
    return send(input, init)
  }

  /** Sends a call that a client has passed to the global `fetch`, which has led it here. Undefined for any other call. */
  sendReturned(input: FetchCall['input'], init: RequestInit | undefined): Promise<Response> | undefined {
    const passed = passedOf(init)
    const hasReturned =
      passed === undefined ? this.#isOpen({ input, init }) : isSameCall(passed, { input, init })
    // With another query, it may be the same call or one of the wrapper's own. Only the program knows.
    const mayHaveReturned =
      passed === undefined ? hasReturned : passed.by === this && hasSamePlace(passed, { input, init })
    if (mayHaveReturned && !this.#isInstalled) this.#warnings.callReturned()
    if (!hasReturned) return undefined
    this.#isInstalled = true
    const send = this.#first
    return passed?.by === this ? sendAsFirstReceived(send, passed, { input, init }) : send(input, init)
  }

  /** The fragment shows a call to a service, even in a new `Request` without the async context. */
  #isOpen(call: FetchCall): boolean {
    if (this.#open.size === 0 || markIn(urlOf(call.input)) === undefined) return false
    const href = hrefOf(call)
    return [...this.#open.keys()].some((open) => repeatsAtMostOnePart(open, href))
  }

  #sendOf(global: Fetch): Fetch {
    if (this.#later?.global !== global) this.#later = { global, send: this.#through(global) }
    return this.#later.send
  }

  #through(global: Fetch): Fetch {
    const send = adapted(global)
    // The mock function of a test runner compares its arguments.
    if (Reflect.get(global, 'mock') !== undefined)
      return async (input, init) => passedOn.run({ by: this, input, init }, send, input, init)
    let hasAnswered = false
    return async (input, init) => {
      const passed: Passed = { by: this, input, init }
      const key = isPrepared(passed) ? hrefOf(passed) : placeOf(passed)
      // The options of the program stay as they are, unless the call may be an earlier one that has come back unnoticed.
      const isInDoubt = (this.#open.get(key) ?? 0) >= (hasAnswered ? MAX_ROUNDS : 1)
      const sent = hasOurDispatcher(passed) || isInDoubt ? marked(init, passed) : init
      const wait = hasAnswered
        ? undefined
        : this.#warnings.watchFirstCall(() => hasAnswered || passed.isSent === true)
      count(this.#open, key, 1)
      try {
        const response = await passedOn.run(passed, send, input, sent)
        hasAnswered = true
        return response
      } finally {
        wait?.cancel()
        count(this.#open, key, -1)
      }
    }
  }
}

/** The wrapper has changed the call twice by now. This undoes the second change as far as possible. */
async function sendAsFirstReceived(send: Fetch, passed: Passed, received: FetchCall): Promise<Response> {
  const { input, init } = received
  const isFirstReturn = passed.returnedAs === undefined
  passed.returnedAs ??= hrefOf(received)
  if (isFirstReturn && hasItsBody(passed, received)) return send(passed.input, passed.init)
  // A wrapper that sends a call again does so on purpose, for example with a new token or another path.
  if (passed.returnedAs !== hrefOf(received) || placeOf(passed) === placeOf(received))
    return send(input, init)
  const options = isRequest(input) ? await initOf(input, init) : init
  return send(urlOf(passed.input), { dispatcher: passed.init?.dispatcher as never, ...options })
}

/** False if the wrapper may have read the body. */
function hasItsBody({ input, init }: Passed, received: FetchCall): boolean {
  if ([input, init].some((each) => isRequest(each) && each.bodyUsed)) return false
  return (
    isRequest(init) || !(Symbol.asyncIterator in Object(init?.body)) || init?.body === received.init?.body
  )
}

/** The options with the mark. A copy would lose what they inherit. */
function marked(init: RequestInit | undefined, passed: Passed): RequestInit {
  if (init === undefined || Object.getPrototypeOf(init) === Object.prototype)
    return { ...init, [PASSED]: passed } as RequestInit
  return new Proxy(init, {
    get: (target, key): unknown => (key === PASSED ? passed : Reflect.get(target, key)),
  })
}

function count(counts: Map<string, number>, key: string, change: number): void {
  const sum = (counts.get(key) ?? 0) + change
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}
