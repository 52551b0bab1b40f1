import type * as Package from 'undici'
import { loadPackage } from './load-package.ts'
import loader from './undici.cjs'

export const { Dispatcher } = loadPackage('undici', 8, loader.attempt) as typeof Package
