import type * as Package from '@opentelemetry/api'
import { loadPackage } from './load-package.ts'
import loader from './opentelemetry.cjs'

export const { context, metrics, SpanStatusCode, trace } = loadPackage(
  '@opentelemetry/api',
  1,
  loader.attempt,
) as typeof Package
