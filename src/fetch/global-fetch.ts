import { AsyncLocalStorage } from 'node:async_hooks'
import type { Dispatcher } from 'undici'
import { queueMicrotask } from '../base/timers.ts'
import { hasMark } from './call-mark.ts'
import { ServiceDispatcher } from './dispatcher.ts'
import { HoldWatch } from './hold-watch.ts'
import { isRequest } from './request-fields.ts'
import { adapted, type Fetch } from './runtime-fetch.ts'

type Input = Parameters<Fetch>[0]
type Init = RequestInit | undefined

/** A call that a client has passed to a later `fetch`. */
interface Passed {
  readonly by: GlobalFetch
  readonly input: Input
  readonly init: Init
  /** Throws if the call was sent another way meanwhile. */
  readonly arrive?: () => void
  hasReturned?: boolean
}

/** Shows a call that a wrapper leads back to a client. Unused until there is a later `fetch`, because it slows all promises before Node 24. */
const passedOn = new AsyncLocalStorage<Passed>()
/** Does the same in the options of a call, for a wrapper that loses the async context. */
const PASSED = Symbol('rollcall.passed')
/** So many open calls to one place may be one call that goes round in circles, even if the wrapper has answered others. */
const MAX_ROUNDS = 16

const passedOf = (init: Init): Passed | undefined =>
  (init as { readonly [PASSED]?: Passed } | undefined)?.[PASSED] ?? passedOn.getStore()

/**
 * Chooses the `fetch` for each call of a client: the global one of that moment. But the program may put the client in that
 * place, perhaps inside a wrapper. Once a call has shown that, the client stays with the `fetch` that it found.
 */
export class GlobalFetch {
  readonly #found = globalThis.fetch
  readonly #first = adapted(this.#found)
  readonly #client: unknown
  /** The URLs of the calls to services that are in a wrapper. Their fragments show them, even in a new `Request`. */
  readonly #openUrls = new Map<string, number>()
  #isInstalled = false
  #later: { readonly global: Fetch; readonly send: Fetch } | undefined

  constructor(client: unknown) {
    this.#client = client
    // `globalThis.fetch = createFetch(registry)`, before anything wraps it.
    queueMicrotask(() => (this.#isInstalled ||= globalThis.fetch === client))
  }

  /** Sends a call with the right `fetch`. If the program has removed the global one, that is the first. */
  send(input: Input, init: Init): Promise<Response> {
    const global = typeof globalThis.fetch === 'function' ? globalThis.fetch : this.#found
    this.#isInstalled = global !== this.#found && (this.#isInstalled || global === this.#client)
    const isDirect = global === this.#found || this.#isInstalled || passedOf(init) !== undefined
    const send = isDirect ? this.#first : this.#sendOf(global)
    return send(input, init)
  }

  /** Sends a call that a client has passed to the global `fetch`, which has led it here. Undefined for any other call. */
  sendReturned(input: Input, init: Init): Promise<Response> | undefined {
    const passed = passedOf(init)
    const hasReturned =
      passed === undefined
        ? this.#openUrls.size > 0 && this.#openUrls.has(normal(input))
        : placeOf(passed.input, passed.init) === placeOf(input, init)
    if (!hasReturned) return undefined
    this.#isInstalled = true
    const send = this.#first
    if (passed?.by !== this) return send(input, init)
    passed.arrive?.()
    // The wrapper has changed the call twice by now. If it sends the call again, it does so on purpose.
    const isSame = passed.hasReturned !== true && normal(passed.input) === normal(input)
    passed.hasReturned = true
    return isSame && hasItsBody(passed) ? send(passed.input, passed.init) : send(input, init)
  }

  #sendOf(global: Fetch): Fetch {
    if (this.#later?.global !== global) this.#later = { global, send: this.#through(global) }
    return this.#later.send
  }

  #through(global: Fetch): Fetch {
    const send = adapted(global)
    // The mock function of a test runner compares its arguments, and may answer as late as it likes.
    if (Reflect.get(global, 'mock') !== undefined)
      return async (input, init) => passedOn.run({ by: this, input, init }, send, input, init)
    const direct: Fetch = async (input, init) => this.#first.call(undefined, input, init)
    const watch = new HoldWatch(() => passedOn.getStore()?.by === this)
    const openAt = new Map<string, number>()
    let hasHeld = false

    const pass = async (passed: Passed, init: Init): Promise<Response> => {
      const place = placeOf(passed.input, init)
      const open = openAt.get(place) ?? 0
      // The options of the program stay as they are, unless the call may be an earlier one that has come back unnoticed.
      const isInDoubt = watch.state === 'flowing' ? open >= MAX_ROUNDS : open > 0 || hasHeld
      const sent = isOurs(init) || isInDoubt ? marked(init, passed) : init
      const url = isOurs(init) && hasMark(urlOf(passed.input)) ? normal(passed.input) : undefined
      count(openAt, place, 1)
      if (url !== undefined) count(this.#openUrls, url, 1)
      try {
        return await passedOn.run(passed, send, passed.input, sent)
      } finally {
        count(openAt, place, -1)
        if (url !== undefined) count(this.#openUrls, url, -1)
      }
    }

    return (input, init) => {
      if (watch.state === 'holding') return direct(input, init)
      if (watch.state === 'flowing') return pass({ by: this, input, init }, init)
      // The wrapper keeps its copy of the call. Only our dispatcher can refuse that, so other calls must be safe to repeat.
      const mayGoPast = isOurs(init) || /^(?:GET|HEAD)$/.test(methodOf(input, init))
      let hasGonePast = false
      const arrive = (): void => {
        watch.trust()
        if (hasGonePast) throw new DOMException('rollcall has sent this call already', 'AbortError')
      }
      return new Promise((resolve, reject) => {
        const leave = watch.watch(() => {
          hasHeld = true
          hasGonePast = mayGoPast
          if (mayGoPast) resolve(direct(input, init))
        })
        void pass({ by: this, input, init, arrive }, isOurs(init) ? beforeDispatch(init, arrive) : init)
          .then((response) => {
            if (!hasGonePast) watch.trust()
            resolve(response)
          }, reject)
          .finally(leave)
      })
    }
  }
}

const isOurs = (init: Init): boolean => (init?.dispatcher as unknown) instanceof ServiceDispatcher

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

/** The same options, with a dispatcher that calls back before each request. */
function beforeDispatch(init: Init, callback: () => void): RequestInit {
  const dispatcher = init?.dispatcher as unknown as Dispatcher
  const dispatch: Dispatcher['dispatch'] = (request, handler) => {
    callback()
    return dispatcher.dispatch(request, handler)
  }
  return { ...init, dispatcher: Object.assign(Object.create(dispatcher), { dispatch }) as never }
}

/** False if the wrapper may have read the body. */
function hasItsBody({ input, init }: Passed): boolean {
  if ([input, init].some((each) => isRequest(each) && each.bodyUsed)) return false
  return isRequest(init) || !(Symbol.asyncIterator in Object(init?.body))
}

export const urlOf = (input: unknown): string =>
  typeof input === 'string' ? input : isRequest(input) ? input.url : String(input)

const methodOf = (input: Input, init: Init): string =>
  (init?.method ?? (isRequest(input) ? input.method : 'GET')).toUpperCase()

/** The method, and the URL without its query, to which a wrapper may add. */
const placeOf = (input: Input, init: Init): string =>
  `${methodOf(input, init)} ${normal(input).replace(/[?#].*/s, '')}`

function normal(input: Input): string {
  const url = urlOf(input)
  return URL.canParse(url) ? new URL(url).href : url
}
