// What the installed undici can do. Version 6 takes only handlers with the old methods, version 7 both kinds, version 8 only the new.
//
// With undici 6, the proxy does not start. Calls work with the `fetch` of Node 20 to 24, and fail on Node 26. Early versions
// of 7 have faults that no check finds: with 7.24 and earlier, a chunked response that breaks off can look complete. With
// 7.16, a response header that is not ASCII can make the proxy answer 502.
import { Client, util, type Dispatcher } from 'undici'
import { RollcallError } from '../base/errors.ts'
import type { LegacyMethods } from './legacy-handler.ts'

/** undici reports an invalid request to a handler that it accepts. With any other handler, it throws. */
function accepts(handler: LegacyMethods | Dispatcher.DispatchHandler): boolean {
  try {
    new Client('http://localhost').dispatch(undefined as never, handler as Dispatcher.DispatchHandler)
    return true
  } catch {
    return false
  }
}

const ignore = (): void => undefined
const legacy: LegacyMethods = { onError: ignore }

export const ACCEPTS_LEGACY = accepts(legacy)
export const ACCEPTS_MODERN = accepts({ onRequestStart: ignore, onResponseError: ignore })

/** What needs undici 7, if a handler has the new methods. */
export const NEWER_CLIENT = 'the fetch or the HTTP client that makes this call'

export const undiciTooOld = (purpose: string): RollcallError =>
  new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    `The installed undici is too old for ${purpose}. Version 7 or 8 is needed: npm install undici@7`,
  )

/** Throws `ROLLCALL_PACKAGE_MISMATCH` if no call can work. */
export function checkUndici(): void {
  if ((util as Partial<typeof util> | undefined)?.parseHeaders === undefined) throw undiciTooOld('calls')
}
