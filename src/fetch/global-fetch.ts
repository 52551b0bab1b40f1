import { AsyncLocalStorage } from 'node:async_hooks'
import { queueMicrotask } from '../base/timers.ts'
import { isRequest } from './request-fields.ts'
import { adapted, type Fetch } from './runtime-fetch.ts'

/** The URL that a client has passed to a later `fetch`. Unused until there is one, because it slows all promises before Node 24. */
const passedOn = new AsyncLocalStorage<string>()

/**
 * Chooses the `fetch` for each call of a client: the global one of that moment. But the program may put the client in that
 * place, perhaps inside a wrapper. Such a client stays with the `fetch` that it found, or it would call itself.
 */
export class GlobalFetch {
  /** The global `fetch` when the client was made. */
  readonly first: Fetch = adapted(globalThis.fetch)
  readonly #found = globalThis.fetch
  readonly #client: unknown
  #isInstalled = false
  #later: { readonly global: Fetch; readonly send: Fetch } | undefined

  constructor(client: unknown) {
    this.#client = client
    // Before a wrapper hides it.
    queueMicrotask(() => (this.#isInstalled ||= globalThis.fetch === client))
  }

  get current(): Fetch {
    const global = globalThis.fetch
    this.#isInstalled ||= global === this.#client
    if (global === this.#found || this.#isInstalled || passedOn.getStore() !== undefined) return this.first
    if (this.#later?.global !== global) {
      const send = adapted(global)
      this.#later = { global, send: (input, init) => passedOn.run(urlOf(input), send, input, init) }
    }
    return this.#later.send
  }

  /** Whether a client has passed this request to the global `fetch`, which has led it here. It must go on unchanged. */
  isPassing(url: string): boolean {
    const passed = passedOn.getStore()
    if (passed === undefined || normal(passed) !== normal(url)) return false
    return (this.#isInstalled = true)
  }
}

export const urlOf = (input: unknown): string =>
  typeof input === 'string' ? input : isRequest(input) ? input.url : String(input)

const normal = (url: string): string => (URL.canParse(url) ? new URL(url).href : url)
