import type { Dispatcher } from 'undici'
import { BoundedMap } from '../../base/bounded-map.ts'
import { keyOfAllVersions } from '../../base/copies.ts'
import { RollcallError } from '../../base/errors.ts'
import { undici } from './undici-api.ts'

/**
 * On a request that a dispatcher of rollcall has passed on, in any copy of the package. Its value lists those that have given it
 * to their earlier dispatcher. Interceptors and wrappers keep the property, because they pass the options on, or spread them.
 */
const PASSED = keyOfAllVersions('passed-request')

/** Origins that are remembered for one global dispatcher. */
const MAX_ORIGINS = 1_024

/**
 * Sends the requests of a dispatcher for hosts that are no service. They go to the global dispatcher of that moment, as those of
 * `fetch` do. If that one leads back here, they go to the one that was global when this object was created.
 */
export class OtherHosts {
  readonly #earlier = undici().getGlobalDispatcher()
  /** For a global wrapper, such as a `RetryAgent`: the origins whose requests it has sent back here. */
  readonly #returned = new WeakMap<Dispatcher, BoundedMap<string, true>>()

  /** Throws `ROLLCALL_FETCH_UNSUPPORTED` if the earlier dispatcher leads back here too. */
  dispatch(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    const global = undici().getGlobalDispatcher()
    const passed = Reflect.get(request, PASSED) as readonly object[] | undefined
    const origin = String(request.origin)
    // `compose` returns a proxy, which has the properties of its `ServiceDispatcher`.
    const isOwn = Reflect.get(global, 'otherHosts') === this
    if (passed === undefined && !isOwn && this.#returned.get(global)?.has(origin) !== true)
      return global.dispatch({ ...request, [PASSED]: [] }, handler)
    if (passed?.includes(this) === true)
      throw new RollcallError(
        'ROLLCALL_FETCH_UNSUPPORTED',
        `The global dispatcher leads back to that of rollcall, so a request to ${origin} would never be sent. Call dispatcher() before setGlobalDispatcher()`,
      )
    // Otherwise each request of `fetch` would pass that wrapper twice.
    if (passed?.length === 0)
      this.#returned.getOrInsertComputed(global, () => new BoundedMap(MAX_ORIGINS)).set(origin, true)
    return this.#earlier.dispatch({ ...request, [PASSED]: [...(passed ?? []), this] }, handler)
  }
}
