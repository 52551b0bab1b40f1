// This folder is frozen: add no rule to it, and change the way of no call.
//
// It guesses whether a call comes from a wrapper of the global `fetch` or from the program. No rule can be right, because a call
// from a timer of the wrapper looks the same as a call of the program from a connection that the wrapper has opened. So a rule
// that helps one program breaks another. The guesses stay because released programs rely on them, and the first one warns.
//
// The guesses apply to a client without the option `fetch`, if a later wrapper of the global `fetch` calls that client.
//
// The first guess is whether a call is the wrapper's own, such as a login. A call skips the wrapper if it starts in the
// wrapper's async context, before the wrapper has answered the call that it is working on. Later calls pass the wrapper, and
// so do calls from listeners of rollcall's events. So these wrappers fail:
// - One that renews a token from a timer, or whose login goes on after the first call has failed. If all calls wait for that
//   token, the login waits for itself.
// - A queue, such as p-queue, that gets a token or sends a log line inside a slot. It starts a waiting call in the async
//   context of a finished one. So its own call needs a second slot, and a full queue waits for ever.
// - One that waits for a call that a listener of rollcall's events makes. That call can wait for itself too. The warning
//   comes only after 10 s, and only if the wrapper has let no call through yet.
// - One that reports each call after it has answered, for example in batches. It reports its own reports, without end.
//
// The second guess is whether the wrapper is around the client, as in `globalThis.fetch = wrap(createFetch(registry))`. The
// client cannot know that at first, so it sends its first calls to the global `fetch`, and the wrapper gives them back. The
// client recognises such a call by its async context or its fragment, and by its URL, which must be the same or have one
// part twice, as in `/v2/v2/items`. From then on, it uses the `fetch` that was global when it was created.
//
// A call that comes back with another query may be the wrapper's own, such as a dry run, so it is sent as given. The
// exception is a wrapper that sets a request id: see `noteReplaced` and `comesFrom`. A wrapper that overwrites a timestamp
// in the program's own calls looks the same, and must pass calls to the original `fetch` or to a separate client.
//
// These wrappers around a client need the option `fetch`:
// - A queue that the first calls fill, or a wrapper that merges equal first calls. These calls wait for ever.
// - One that changes the response. It changes the first response twice.
// - One that sets a request id in the query. It sees each call twice until it has answered two, or always if it builds a new
//   response.
// - One that appends parameters and sorts them. The first call has these parameters twice, and later calls may too.
// - One that loses the async context, as a rate limiter with a timer does, or that answers before it passes the call on. A
//   call to an ordinary URL may pass it again and again.
// - One that rewrites the path in another way than by doubling a part. It rewrites each call twice.
import { queueMicrotask } from '../../base/timers.ts'
import {
  inheritedCall,
  marked,
  noteSent,
  openCallOf,
  passedOf,
  passOn,
  sendInClient,
  type Passed,
  type Wrapper,
} from './passed-call.ts'
import { initOf, isRequest, urlOf } from '../request-fields.ts'
import {
  hasDispatcherAndMark,
  hasOurDispatcher,
  hasSamePlace,
  hrefOf,
  isSameCall,
  isPrepared,
  markOfCall,
  mayHaveOurDispatcher,
  parametersOf,
  placeOf,
  repeatsAtMostOnePart,
  replacedParameters,
  type FetchCall,
} from './returned-call.ts'
import { adapted, type Fetch } from '../runtime-fetch.ts'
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
  #dispatches = 0
  #later: { readonly wrapper: Wrapper; readonly send: Fetch } | undefined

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
    this.#isInstalled = global !== this.#found && (this.#isInstalled || global === this.#client)
    // A call that the wrapper itself makes would wait for the wrapper, or start the next one without end.
    const isDirect = global === this.#found || this.#isInstalled || open !== undefined
    if (this.#isWrapper(global) && (open ?? inheritedCall()) !== undefined)
      this.#warnings.guessed(isDirect ? 'skips' : 'inherits')
    const send = isDirect ? this.#first : this.#sendOf(global)
    return sendInClient(open, () => send(input, init))
  }

  /** Sends a call that a client has passed to the global `fetch`, which has led it here. Undefined for any other call. */
  sendReturned(input: FetchCall['input'], init: RequestInit | undefined): Promise<Response> | undefined {
    const call = { input, init }
    const passed = passedOf(call)
    // The program has kept the options of a finished call. In that call's own async context, the wrapper is sending it again.
    if (passed?.isSettled === true && passed.isSent === true && passed !== inheritedCall()) return undefined
    const hasReturned = passed === undefined ? this.#isOpen(call, String) : isSameCall(passed, call)
    const mayHaveReturned =
      passed === undefined
        ? hasReturned || (mayHaveOurDispatcher(call) && this.#isOpen(call, withoutQuery))
        : passed.by === this && hasSamePlace(passed, call)
    if ((hasReturned || mayHaveReturned) && this.#isWrapper(globalThis.fetch))
      this.#warnings.guessed('returns')
    const hasOtherQuery = mayHaveReturned && (passed === undefined || hasDispatcherAndMark(passed, call))
    if (!hasReturned && !hasOtherQuery) return undefined
    // A wrapper beside the client may also keep a call for later, so a late return does not show where the client is.
    // Nor does a login from the timer of a wrapper that sends calls by itself: the wrapper may start that login a second time.
    const isOwnCall = passed?.isInherited === true && passed.wrapper.sendsByItself === true
    if (hasReturned && passed?.isSettled !== true && !isOwnCall) this.#isInstalled = true
    const send = this.#first
    if (passed?.by !== this) return send(input, init)
    if (hasReturned) return sendInClient(passed, () => sendAsFirstReceived(send, passed, call))
    // It may be a call of the wrapper's own, so it is sent as given. A `Request` may have lost the dispatcher.
    const mayLackDispatcher = hasOurDispatcher(passed) && !hasOurDispatcher(call)
    const options = mayLackDispatcher ? { ...init, dispatcher: passed.init?.dispatcher as never } : init
    return sendInClient(passed, async () => {
      const response = await send(input, options)
      passed.otherQuery = { response, replaced: replacedParameters(passed, call) }
      return response
    })
  }

  /** A dispatcher of this client has got a request. */
  noteDispatch(): void {
    this.#dispatches++
    const passed = inheritedCall()
    if (passed?.by === this) noteSent(passed)
  }

  #isWrapper(global: Fetch): boolean {
    return global !== this.#found && global !== this.#client
  }

  /** The fragment shows a call to a service, even in a new `Request` without the async context. */
  #isOpen(call: FetchCall, compared: (href: string) => string): boolean {
    if (this.#open.size === 0 || markOfCall(call) === undefined) return false
    const href = compared(hrefOf(call))
    return [...this.#open.keys()].some((open) => repeatsAtMostOnePart(compared(open), href))
  }

  #sendOf(global: Fetch): Fetch {
    if (this.#later?.wrapper.fetch !== global) {
      const wrapper = { fetch: global }
      this.#later = { wrapper, send: this.#through(wrapper) }
    }
    return this.#later.send
  }

  #through(wrapper: Wrapper): Fetch {
    const send = adapted(wrapper.fetch)
    // The mock function of a test runner compares its arguments.
    if (Reflect.get(wrapper.fetch, 'mock') !== undefined)
      return (input, init) => passOn({ by: this, wrapper, input, init }, send, init)
    let hasAnswered = false
    return async (input, init) => {
      if (comesFrom(wrapper, { input, init })) return this.#first(input, init)
      const earlier = inheritedCall()
      const passed: Passed = { by: this, wrapper, isInherited: earlier !== undefined, input, init }
      const key =
        hasOurDispatcher(passed) && markOfCall(passed) !== undefined ? hrefOf(passed) : placeOf(passed)
      // The options of the program stay as they are, unless the call may be an earlier one that has come back unnoticed.
      const isInDoubt = (this.#open.get(key) ?? 0) >= (hasAnswered ? MAX_ROUNDS : 1) || earlier !== undefined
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
        // A guard that makes a dry run, or a wrapper that collects pages, answers with another response.
        if (passed.otherQuery?.response === response) noteReplaced(wrapper, passed.otherQuery.replaced)
        return response
      } finally {
        wait?.cancel()
        count(this.#open, key, -1)
      }
    }
  }
}

/** A request id is new in each call. A wrapper that sets the same value again only corrects it, as with a limit or a tenant. */
function noteReplaced(wrapper: Wrapper, replaced: ReadonlyMap<string, string>): void {
  const before = wrapper.lastReplaced
  const fresh = [...replaced].filter(([name, value]) => (before?.get(name) ?? value) !== value)
  wrapper.lastReplaced = replaced
  if (fresh.length > 0) wrapper.parameters ??= fresh.map(([name]) => name)
}

/**
 * Whether the call has passed the wrapper already. A wrapper around the client that sets a request id gets the first calls back
 * with that id, and replaces it. Later calls from it have that parameter too. A call without it must still pass the wrapper.
 */
function comesFrom({ parameters, sendsByItself }: Wrapper, call: FetchCall): boolean {
  if (parameters === undefined || sendsByItself === true) return false
  const given = parametersOf(call)
  return parameters.every((name) => given.has(name))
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
