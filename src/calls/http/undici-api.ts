// Early versions of undici 7 have faults that no check finds: with 7.24 and earlier, a chunked response that breaks off can look
// complete. With 7.16, a response header that is not ASCII can make the proxy answer 502.
import type * as Undici from 'undici'
import { RollcallError } from '../../base/errors.ts'
import { loadPackage } from '../../optional-packages/load-package.ts'
import loader from '../../optional-packages/undici.cjs'

type Package = typeof Undici

let loaded: Package | undefined

/**
 * Loads undici at the first use, because a program that only serves need not have it. Throws `ROLLCALL_PACKAGE_ABSENT` or
 * `ROLLCALL_PACKAGE_MISMATCH`.
 */
export const undici = (): Package => (loaded ??= checked(loadPackage('undici', 7, loader.attempt) as Package))

const ignore = (): void => undefined

/** Version 7 takes handlers with the old methods and with the new, version 8 only the new. */
export const acceptsLegacy = (): boolean => (legacy ??= accepts(undici(), { onError: ignore }))
let legacy: boolean | undefined

function checked(module: Package): Package {
  if (accepts(module, { onRequestStart: ignore, onResponseError: ignore })) return module
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    'The installed undici is too old for calls and the proxy. Version 7 or 8 is needed: npm install undici@7',
  )
}

/** undici reports an invalid request to a handler that it accepts. With any other handler, it throws. */
function accepts({ Client }: Package, handler: object): boolean {
  try {
    new Client('http://localhost').dispatch(undefined as never, handler)
    return true
  } catch {
    return false
  }
}
