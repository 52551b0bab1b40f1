import { AsyncLocalStorage } from 'node:async_hooks'
import { RollcallError } from '../../base/errors.ts'

/** The global `fetch` when this module was loaded. No client existed then, so this function cannot lead back to one. */
const original = globalThis.fetch

/**
 * A wrapper of the global `fetch` may use a client for requests of its own, such as a login, so some nesting is normal.
 * This depth can only be an endless loop.
 */
const MAX_DEPTH = 8

interface Passed {
  readonly depth: number
  isOpen: boolean
}

/** Tells a call how deeply it is nested. */
const passed = new AsyncLocalStorage<Passed>()

/** Calls the global `fetch` of this moment. Rejects with `ROLLCALL_FETCH_UNSUPPORTED` if that leads back to a client again and again. */
export const globalFetch: typeof globalThis.fetch = async (input, init) => {
  if (globalThis.fetch === original) return await globalThis.fetch(input, init)
  const outer = passed.getStore()
  const call: Passed = { depth: outer?.isOpen === true ? outer.depth + 1 : 0, isOpen: true }
  if (call.depth === MAX_DEPTH)
    throw new RollcallError(
      'ROLLCALL_FETCH_UNSUPPORTED',
      'The global fetch leads back to createFetch, so a URL of another host would never be sent. Give the client the original function: createFetch(registry, { fetch: globalThis.fetch })',
    )
  try {
    return await passed.run(call, () => globalThis.fetch(input, init))
  } finally {
    call.isOpen = false
  }
}
