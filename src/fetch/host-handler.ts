import type { Dispatcher } from 'undici'
import { rawHeadersOf } from './legacy-handler.ts'
import { acceptsLegacy } from './undici-api.ts'

type Handler = Dispatcher.DispatchHandler
type StartArguments = Parameters<NonNullable<Handler['onResponseStart']>>

/** Returns the handler that undici gets for a request to an ordinary host. */
export const hostHandler = (caller: Handler): Handler => (acceptsLegacy() ? withRawHeaders(caller) : caller)

/** Early versions of undici 7 give no raw headers, and `fetch` reads only those. */
const withRawHeaders = (caller: Handler): Handler =>
  // A proxy of a frozen handler itself may not return other methods.
  new Proxy(Object.create(caller) as Handler, {
    get(_, name): unknown {
      const method: unknown = Reflect.get(caller, name)
      if (typeof method !== 'function') return method
      if (name !== 'onResponseStart' && name !== 'onRequestUpgrade') return method.bind(caller)
      return (...args: StartArguments): unknown => {
        const [controller, , headers] = args
        // After an informational response, the controller has the headers that were added for that one.
        if (!controller.rawHeaders || lacksRawHeaders.has(controller)) {
          lacksRawHeaders.add(controller)
          controller.rawHeaders = rawHeadersOf(headers)
        }
        return Reflect.apply(method, caller, args)
      }
    },
  })

const lacksRawHeaders = new WeakSet<object>()
