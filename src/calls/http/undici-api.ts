import type * as Undici from 'undici'
import { loadPackage } from '../../optional-packages/load-package.ts'
import loader from '../../optional-packages/undici.cjs'

let loaded: typeof Undici | undefined

/** Loads undici at the first use, so that a program that only serves starts sooner. Throws as `loadPackage` in a bundle that cannot load it. */
export const undici = (): typeof Undici =>
  (loaded ??= loadPackage('undici', 8, loader.attempt) as typeof Undici)
