export { CHANNEL_OPTIONS, registerResolver } from './resolver.ts'
export type { ResolverOptions } from './resolver.ts'
