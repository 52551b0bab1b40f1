import { queueMicrotask } from '../base/timers.ts'
import {
  inheritedCall,
  isInClient,
  marked,
  openCallOf,
  passedOf,
  passOn,
  sendInClient,
  type Passed,
} from './passed-call.ts'
import { initOf, isRequest, urlOf } from './request-fields.ts'
import {
  hasDispatcherAndMark,
  hasOurDispatcher,
  hasSamePlace,
  hrefOf,
  isSameCall,
  isPrepared,
  markOfCall,
  mayHaveOurDispatcher,
  placeOf,
  repeatsAtMostOnePart,
  type FetchCall,
} from './returned-call.ts'
import { adapted, type Fetch } from './runtime-fetch.ts'
import { WrapperWarnings } from './wrapper-warnings.ts'

/** So many open calls to one place may be one call that goes round in circles, even if the wrapper has answered others. */
const MAX_ROUNDS = 16

/**
 * Whether a client has prepared this call already, so that it must keep its dispatcher, and with that its options. It comes directly
 * from that client, or through a wrapper that may have changed its query.
 */
export function isPreparedAlready(call: FetchCall): boolean {
  const passed = passedOf(call)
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
  /**
   * A call with another query may also be one that a wrapper derives from the call, such as a login. That shows only when the
   * wrapper sends a call with our dispatcher past the client. From then on, such calls prove nothing.
   */
  #otherQuery: 'unseen' | 'has returned' | 'proves nothing' = 'unseen'
  #dispatches = 0
  #later: { readonly global: Fetch; readonly send: Fetch } | undefined

  constructor(client: unknown) {
    this.#client = client
    // `globalThis.fetch = createFetch(registry)`, before anything wraps it.
    queueMicrotask(() => (this.#isInstalled ||= globalThis.fetch === client))
  }

  /**
   * Sends a call with the right `fetch`. If the program has removed the global one, that is the first.
   *
   * @param open - the call on which the wrapper was working when it made this one
   */
  send(input: FetchCall['input'], init: RequestInit | undefined, open = openCallOf(init)): Promise<Response> {
    const global = typeof globalThis.fetch === 'function' ? globalThis.fetch : this.#found
    if (global === this.#found) this.#otherQuery = 'unseen'
    this.#isInstalled = global !== this.#found && (this.#isInstalled || global === this.#client)
    // A call that the wrapper itself makes would wait for the wrapper, or start the next one without end.
    const isDirect = global === this.#found || this.#isInsideWrapper || open !== undefined
    const send = isDirect ? this.#first : this.#sendOf(global)
    return sendInClient(open, () => send(input, init))
  }

  /** Sends a call that a client has passed to the global `fetch`, which has led it here. Undefined for any other call. */
  sendReturned(input: FetchCall['input'], init: RequestInit | undefined): Promise<Response> | undefined {
    const call = { input, init }
    const passed = passedOf(call)
    // The wrapper is done with that call, so this is a new one.
    if (passed?.isSettled === true && passed.isSent === true) return undefined
    const hasReturned = passed === undefined ? this.#isOpen(call) : isSameCall(passed, call)
    const mayHaveReturned =
      passed === undefined ? hasReturned : passed.by === this && hasSamePlace(passed, call)
    if (mayHaveReturned && !this.#isInstalled) this.#warnings.callReturned()
    const hasOtherQuery = mayHaveReturned && passed !== undefined && hasDispatcherAndMark(passed, call)
    if (!hasReturned && !hasOtherQuery) return undefined
    // A wrapper beside the client may also keep a call for later, so a late return does not show where the client is.
    if (passed?.isSettled !== true) {
      if (hasReturned) this.#isInstalled = true
      else if (this.#otherQuery === 'unseen') this.#otherQuery = 'has returned'
    }
    const send = this.#first
    if (passed?.by !== this) return send(input, init)
    if (hasReturned) return sendInClient(passed, () => sendAsFirstReceived(send, passed, call))
    // It may be a call of the wrapper's own, so it is sent as given. A `Request` may have lost the dispatcher.
    const options = hasOurDispatcher(call) ? init : { ...init, dispatcher: passed.init?.dispatcher as never }
    return sendInClient(passed, () => send(input, options))
  }

  /** A dispatcher of this client has got a request. */
  noteDispatch(): void {
    this.#dispatches++
    const passed = inheritedCall()
    if (passed?.by !== this) return
    passed.isSent = true
    if (passed.isSettled !== true && !isInClient(passed)) this.#otherQuery = 'proves nothing'
  }

  get #isInsideWrapper(): boolean {
    return this.#isInstalled || this.#otherQuery === 'has returned'
  }

  /** The fragment shows a call to a service, even in a new `Request` without the async context. */
  #isOpen(call: FetchCall): boolean {
    if (this.#open.size === 0 || markOfCall(call) === undefined) return false
    const compared = mayHaveOurDispatcher(call) ? withoutQuery : String
    const href = compared(hrefOf(call))
    return [...this.#open.keys()].some((open) => repeatsAtMostOnePart(compared(open), href))
  }

  #sendOf(global: Fetch): Fetch {
    if (this.#later?.global !== global) {
      this.#later = { global, send: this.#through(global) }
      this.#otherQuery = 'unseen'
    }
    return this.#later.send
  }

  #through(global: Fetch): Fetch {
    const send = adapted(global)
    // The mock function of a test runner compares its arguments.
    if (Reflect.get(global, 'mock') !== undefined)
      return (input, init) => passOn({ by: this, input, init }, send, init)
    let hasAnswered = false
    return async (input, init) => {
      const passed: Passed = { by: this, input, init }
      const key =
        hasOurDispatcher(passed) && markOfCall(passed) !== undefined ? hrefOf(passed) : placeOf(passed)
      // The options of the program stay as they are, unless the call may be an earlier one that has come back unnoticed.
      const earlier = inheritedCall()
      const isInDoubt =
        (this.#open.get(key) ?? 0) >= (hasAnswered ? MAX_ROUNDS : 1) ||
        (earlier !== undefined && earlier.isSent !== true)
      const sent = hasOurDispatcher(passed) || isInDoubt ? marked(init, passed) : init
      const dispatches = this.#dispatches
      const wait = hasAnswered
        ? undefined
        : this.#warnings.watchFirstCall(
            () => hasAnswered || passed.isSent === true || this.#dispatches > dispatches,
          )
      count(this.#open, key, 1)
      try {
        const response = await passOn(passed, send, sent)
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

const withoutQuery = (href: string): string => href.replace(/\?[^#]*/, '')

function count(counts: Map<string, number>, key: string, change: number): void {
  const sum = (counts.get(key) ?? 0) + change
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}
