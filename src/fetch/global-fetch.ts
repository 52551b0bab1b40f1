import { AsyncLocalStorage } from 'node:async_hooks'
import { queueMicrotask } from '../base/timers.ts'
import { HoldWatch } from './hold-watch.ts'
import { isRequest } from './request-fields.ts'
import { adapted, type Fetch } from './runtime-fetch.ts'

type Input = Parameters<Fetch>[0]

/** A call that a client has passed to a later `fetch`. */
interface Passed {
  readonly input: Input
  readonly init: RequestInit | undefined
  /** Throws if the call was sent another way meanwhile. */
  readonly arrive: () => void
}

// A wrapper may lead a call back to a client. It keeps the options of the call, or its URL and its async context.
const PASSED = Symbol('rollcall.passed')
/** Unused until there is a later `fetch`, because it slows all promises before Node 24. */
const passedOn = new AsyncLocalStorage<Passed>()

/**
 * Chooses the `fetch` for each call of a client: the global one of that moment. But the program may put the client in that
 * place, perhaps inside a wrapper. Once a call has shown that, the client stays with the `fetch` that it found.
 */
export class GlobalFetch {
  readonly #found = globalThis.fetch
  readonly #first = adapted(this.#found)
  readonly #client: unknown
  #isInstalled = false
  #later: { readonly global: Fetch; readonly send: Fetch } | undefined

  constructor(client: unknown) {
    this.#client = client
    // Before a wrapper hides it.
    queueMicrotask(() => (this.#isInstalled ||= globalThis.fetch === client))
  }

  /** The `fetch` for a call that starts now. If the program has removed the global one, that is the first. */
  current(): Fetch {
    const global = typeof globalThis.fetch === 'function' ? globalThis.fetch : this.#found
    this.#isInstalled = global !== this.#found && (this.#isInstalled || global === this.#client)
    if (global === this.#found || this.#isInstalled || passedOn.getStore() !== undefined) return this.#first
    if (this.#later?.global !== global) this.#later = { global, send: this.#through(global) }
    return this.#later.send
  }

  /** Sends a call that a client has passed to the global `fetch`, which has led it here. Undefined for any other call. */
  sendReturned(input: Input, init: RequestInit | undefined): Promise<Response> | undefined {
    const marked = (init as { readonly [PASSED]?: Passed } | undefined)?.[PASSED]
    const passed = marked ?? passedOn.getStore()
    if (passed === undefined || (marked === undefined && normal(passed.input) !== normal(input)))
      return undefined
    this.#isInstalled = true
    marked?.arrive()
    // The wrapper has changed the call twice by now.
    const isOriginal = marked !== undefined && !(isRequest(marked.input) && marked.input.bodyUsed)
    return isOriginal ? this.#first(marked.input, marked.init) : this.#first(input, init)
  }

  #through(global: Fetch): Fetch {
    const send = adapted(global)
    // The mock function of a test runner compares its arguments, and may answer as late as it likes.
    if (Reflect.get(global, 'mock') !== undefined)
      return async (input, init) => passedOn.run({ input, init, arrive: () => undefined }, send, input, init)
    const watch = new HoldWatch(this.#first, () => passedOn.getStore() !== undefined)
    return (input, given) =>
      watch.send(input, given, async (init, arrive) => {
        const passed = { input, init, arrive }
        return passedOn.run(
          passed,
          send,
          input,
          isRequest(init) ? init : ({ ...init, [PASSED]: passed } as RequestInit),
        )
      })
  }
}

export const urlOf = (input: unknown): string =>
  typeof input === 'string' ? input : isRequest(input) ? input.url : String(input)

function normal(input: Input): string {
  const url = urlOf(input)
  return URL.canParse(url) ? new URL(url).href : url
}
