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
export const undici = (): Package => (loaded ??= checked(loadPackage('undici', 8, loader.attempt) as Package))

/** Version 7 has other handlers, and up to 7.24 a chunked response that breaks off can look complete. */
function checked(module: Package): Package {
  // This class is new in version 8.
  if ('Dispatcher1Wrapper' in module) return module
  throw new RollcallError(
    'ROLLCALL_PACKAGE_MISMATCH',
    'The installed undici is too old for calls and the proxy. Version 8 or later is needed: npm install undici@8',
  )
}
