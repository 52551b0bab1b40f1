import type * as Undici from 'undici'
import loader from '../../optional-packages/undici.cjs'

let loaded: typeof Undici | undefined

/** Loads undici at the first use, so that a program that only serves starts sooner. */
export const undici = (): typeof Undici => (loaded ??= loader.load())
