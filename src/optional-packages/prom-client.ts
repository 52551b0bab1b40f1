import type * as Package from 'prom-client'
import { loadPackage } from './load-package.ts'
import loader from './prom-client.cjs'

export const { Counter, Gauge, Histogram, register, Registry } = loadPackage(
  'prom-client',
  15,
  loader.attempt,
) as typeof Package
