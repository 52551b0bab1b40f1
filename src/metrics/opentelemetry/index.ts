export { observeMetrics } from './observe.ts'
export type { MetricsObservation, ObserveOptions } from './observe.ts'
export { traceCalls } from './trace.ts'
