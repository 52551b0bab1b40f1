// What the installed undici can do. Version 7 takes handlers with the old methods and with the new, version 8 only the new.
//
// Early versions of 7 have faults that no check finds: with 7.24 and earlier, a chunked response that breaks off can look complete. With
// 7.16, a response header that is not ASCII can make the proxy answer 502.
import { Client, type Dispatcher } from 'undici'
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
const ACCEPTS_MODERN = accepts({ onRequestStart: ignore, onResponseError: ignore })

/** Throws `ROLLCALL_PACKAGE_MISMATCH` if undici is older than version 7. */
export function checkUndici(): void {
  if (ACCEPTS_MODERN) return
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    'The installed undici is too old for calls and the proxy. Version 7 or 8 is needed: npm install undici@7',
  )
}
