import { AsyncLocalStorage } from 'node:async_hooks'
import { isAbortSignal } from '../base/realms.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { queueMicrotask } from '../base/timers.ts'
import { checkDispatcherSupport, PROBE_URL } from './dispatcher-support.ts'
import { isRequest } from './request-fields.ts'
import { adapted, type Fetch } from './runtime-fetch.ts'

/** A wrapper that holds the probe for so long is full of calls that wait for this client, ms. */
const MAX_PROBE_MS = 5_000

/** The URL that a client has passed to a later `fetch`. Unused until there is one, because it slows all promises before Node 24. */
const passedOn = new AsyncLocalStorage<string>()

type Signal = RequestInit['signal']

interface Later {
  readonly global: Fetch
  readonly send: Fetch
  /** Set until the probe has shown whether this `fetch` leads to the client. Resolves with false if it has not in time. */
  probe?: Promise<boolean> | undefined
}

/**
 * Chooses the `fetch` for each call of a client: the global one of that moment. But the program may put the client in that
 * place, perhaps inside a wrapper. Such a client stays with the `fetch` that it found, or each call would pass the wrapper twice.
 */
export class GlobalFetch {
  /** The global `fetch` when the client was made. */
  readonly first: Fetch = adapted(globalThis.fetch)
  readonly #found = globalThis.fetch
  readonly #client: unknown
  #isInstalled = false
  #later: Later | undefined

  constructor(client: unknown) {
    this.#client = client
    // Before a wrapper hides it.
    queueMicrotask(() => (this.#isInstalled ||= globalThis.fetch === client))
  }

  /** Starts a request with the right `fetch`. If the program has removed the global one, that is the first. */
  use(start: (fetch: Fetch) => Promise<Response>, signal: Signal): Promise<Response> {
    const global = typeof globalThis.fetch === 'function' ? globalThis.fetch : this.#found
    this.#isInstalled = global !== this.#found && (this.#isInstalled || global === this.#client)
    if (global === this.#found || this.#isInstalled || passedOn.getStore() !== undefined)
      return start(this.first)
    const { send, probe } = this.#later?.global === global ? this.#later : this.#meet(global)
    if (probe === undefined) return start(send)
    return unlessAborted(probe, signal).then((isDone) =>
      start(isDone && !this.#isInstalled ? send : this.first),
    )
  }

  /** Whether a client has passed this request to the global `fetch`, which has led it here. It must go on unchanged. */
  isPassing(url: string): boolean {
    const passed = passedOn.getStore()
    const isProbe = this.#later !== undefined && url.startsWith(PROBE_URL)
    if (!isProbe && (passed === undefined || normal(passed) !== normal(url))) return false
    return (this.#isInstalled = true)
  }

  #meet(global: Fetch): Later {
    const own = adapted(global)
    const later: Later = { global, send: (input, init) => passedOn.run(urlOf(input), own, input, init) }
    this.#later = later
    // The mock function of a test runner counts its calls, and the probe would use up a prepared answer.
    const checked = 'mock' in global ? undefined : checkDispatcherSupport(later.send)
    later.probe = new Promise((resolve) => {
      const timer = setDeadline(systemClock, () => resolve(false), MAX_PROBE_MS)
      const end = (): void => {
        timer.cancel()
        later.probe = undefined
        resolve(true)
      }
      void Promise.resolve(checked).then(end, end)
    })
    return later
  }
}

/** A call that waits for a probe ends with its signal, as it would inside `fetch`. */
export async function unlessAborted<T>(probe: Promise<T>, signal: Signal): Promise<T> {
  if (!isAbortSignal(signal)) return probe
  let onAbort = (): void => undefined
  const aborted = new Promise<void>((resolve) => (onAbort = resolve))
  if (signal.aborted) onAbort()
  signal.addEventListener('abort', onAbort)
  await Promise.race([probe, aborted]).finally(() => signal.removeEventListener('abort', onAbort))
  if (signal.aborted) throw signal.reason
  return probe
}

export const urlOf = (input: unknown): string =>
  typeof input === 'string' ? input : isRequest(input) ? input.url : String(input)

const normal = (url: string): string => (URL.canParse(url) ? new URL(url).href : url)
