export { registerResolver } from './resolver.ts'
export type { ResolverOptions } from './resolver.ts'
