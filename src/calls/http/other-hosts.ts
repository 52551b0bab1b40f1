import type { Dispatcher } from 'undici'
import { keyOfAllVersions } from '../../base/copies.ts'
import { RollcallError } from '../../base/errors.ts'
import { undici } from './undici-api.ts'

/** On a request that a dispatcher of rollcall has passed on, in any copy of the package. Its value is a `Mark`. */
const PASSED = keyOfAllVersions('passed-request')

/** On an `OtherHosts` of any copy, and on its `webSocketOptions`: its fallback. */
const FALLBACK = keyOfAllVersions('fallback-dispatcher')

/** The classes of undici that end a request: they open connections, or answer as a mock. */
const AGENTS = ['Agent', 'ProxyAgent', 'EnvHttpProxyAgent', 'Socks5ProxyAgent', 'MockAgent'] as const

const PROXY_VARIABLES = ['http_proxy', 'HTTP_PROXY', 'https_proxy', 'HTTPS_PROXY']

interface Mark {
  readonly by: object
  readonly to: 'global' | 'fallback'
}

/** `compose` returns a proxy, which has the properties of its `ServiceDispatcher`. */
const otherHostsOf = (dispatcher: Dispatcher): object | undefined =>
  Reflect.get(dispatcher, 'otherHosts') as object | undefined

/** Node has a copy of undici of its own, whose classes only their names tell. */
const isOfClass = (dispatcher: Dispatcher, name: (typeof AGENTS)[number] | 'RetryAgent'): boolean =>
  dispatcher instanceof undici()[name] ||
  (dispatcher.constructor as { name: string } | undefined)?.name === name

const isAgent = (dispatcher: Dispatcher): boolean => AGENTS.some((name) => isOfClass(dispatcher, name))

/**
 * Undefined unless it is a dispatcher of rollcall, or a `RetryAgent` around one. That shows nothing of what it contains, but passes
 * on its `webSocketOptions`. Without this, each new set-up would send through all earlier ones, and multiply their retries.
 */
function fallbackOf(dispatcher: Dispatcher): Dispatcher | undefined {
  const holder = isOfClass(dispatcher, 'RetryAgent')
    ? (Reflect.get(dispatcher, 'webSocketOptions') as object | undefined)
    : otherHostsOf(dispatcher)
  return Reflect.get(holder ?? {}, FALLBACK) as Dispatcher | undefined
}

/** Whether a new `Agent` can stand in for this one without skipping an interceptor or a proxy of the environment. */
function isReplaceable({ constructor, dispatch }: Pick<Dispatcher, 'dispatch'>): boolean {
  const isAgentItself = constructor === undici().Agent || constructor.name === 'Agent'
  const isComposed = dispatch !== (constructor.prototype as Dispatcher).dispatch
  return isAgentItself && !isComposed && !PROXY_VARIABLES.some((name) => process.env[name])
}

/**
 * Sends the requests of a dispatcher for hosts that are no service. They go to the global dispatcher of that moment, as those of
 * `fetch` do, unless it may contain this one. Then they go to the fallback: the dispatcher that was global when this object was
 * created, or the fallback of that one if it belongs to rollcall.
 */
export class OtherHosts {
  readonly #earlier = undici().getGlobalDispatcher()
  #fallback: Dispatcher = fallbackOf(this.#earlier) ?? this.#earlier
  #isReading = false

  constructor() {
    Object.defineProperty(this, FALLBACK, { get: () => this.#fallback })
  }

  get webSocketOptions(): object {
    const options = { ...(this.read('webSocketOptions') as object | undefined) }
    return Object.defineProperty(options, FALLBACK, { value: this.#fallback })
  }

  /** A property of the dispatcher that would get a request now. */
  read(property: 'isMockActive' | 'webSocketOptions' | 'eventSourceOptions'): unknown {
    const global = undici().getGlobalDispatcher()
    // The global one may lead back here.
    if (this.#isReading) return Reflect.get(this.#fallback, property)
    this.#isReading = true
    try {
      return Reflect.get(this.#isOutside(global) ? global : this.#fallback, property)
    } finally {
      this.#isReading = false
    }
  }

  /** The request fails with `ROLLCALL_FETCH_UNSUPPORTED` if no way is left that is known to be right. */
  dispatch(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    const send = (target: Dispatcher, to: Mark['to']): boolean =>
      target.dispatch({ ...request, [PASSED]: { by: this, to } satisfies Mark }, handler)
    // A wrapper may call this method from a timer, where nobody would catch an exception.
    const refuse = (problem: string): boolean => {
      const message = `Cannot send a request to ${String(request.origin)}: ${problem}`
      handler.onResponseError?.(null as never, new RollcallError('ROLLCALL_FETCH_UNSUPPORTED', message))
      return true
    }

    const mark = Reflect.get(request, PASSED) as Mark | undefined
    if (mark?.to === 'fallback')
      return refuse(
        'the previous global dispatcher is a wrapper around one of rollcall. Restore the original with setGlobalDispatcher() before you call dispatcher() again, or add interceptors with compose()',
      )
    if (mark?.by === this)
      return refuse(
        'the global dispatcher leads back to that of rollcall. Call dispatcher() first, and give setGlobalDispatcher() its result or a wrapper around it',
      )
    const global = undici().getGlobalDispatcher()
    if (mark === undefined && this.#isOutside(global)) return send(global, 'global')

    if (Reflect.get(this.#fallback, 'closed') === true || Reflect.get(this.#fallback, 'destroyed') === true) {
      if (!isReplaceable(this.#fallback))
        return refuse(
          'the previous global dispatcher is closed, and a direct connection might skip a proxy. Keep it open, because dispatcher() uses it for other hosts',
        )
      this.#fallback = new (undici().Agent)()
    }
    return send(this.#fallback, 'fallback')
  }

  /** Whether this object is known to be no part of `global`. A wrapper, such as a `RetryAgent`, does not show what it contains. */
  #isOutside(global: Dispatcher): boolean {
    const otherHosts = otherHostsOf(global)
    return otherHosts === undefined ? global === this.#earlier || isAgent(global) : otherHosts !== this
  }
}
