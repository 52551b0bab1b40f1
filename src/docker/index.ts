export { createRegistrar } from './registrar.ts'
export type { Registrar, RegistrarEvents, RegistrarProblem } from './registrar.ts'
export { REGISTRAR_DEFAULTS } from './options.ts'
export type { RegistrarOptions } from './options.ts'
