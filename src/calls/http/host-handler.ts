import type { Dispatcher } from 'undici'
import { rawHeadersOf } from './legacy-handler.ts'
import { acceptsLegacy } from './undici-api.ts'

type Handler = Dispatcher.DispatchHandler
type StartArguments = Parameters<NonNullable<Handler['onResponseStart']>>

/** Returns the handler that undici gets for a request to an ordinary host. */
export const hostHandler = (caller: Handler): Handler => (acceptsLegacy() ? withRawHeaders(caller) : caller)

/** Early versions of undici 7 give no raw headers, and `fetch` reads only those. */
const withRawHeaders = (caller: Handler): Handler =>
  // The target is a new object, because the handler may be frozen, and a proxy must return the very methods of a frozen
  // target.
  new Proxy(Object.create(caller) as Handler, {
    get(_, name): unknown {
      const method: unknown = Reflect.get(caller, name)
      if (typeof method !== 'function') return method
      if (name !== 'onResponseStart' && name !== 'onRequestUpgrade') return method.bind(caller)
      return (...args: StartArguments): unknown => {
        const [controller, , headers] = args
        // If a 1xx response came first, the controller still has the raw headers that were added here for that
        // response. They must be replaced too.
        if (!controller.rawHeaders || lacksRawHeaders.has(controller)) {
          lacksRawHeaders.add(controller)
          controller.rawHeaders = rawHeadersOf(headers)
        }
        return Reflect.apply(method, caller, args)
      }
    },
  })

const lacksRawHeaders = new WeakSet<object>()
