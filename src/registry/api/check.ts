import { isAbortSignal } from '../../base/realms.ts'
import { argumentError, hasMethods } from '../../base/validation.ts'

export { argumentError, checkKeys, checkOption, checkOptions, isRecord } from '../../base/validation.ts'

/** Throws `ROLLCALL_INVALID_ARGUMENT` unless the option is undefined or an `AbortSignal`. */
export function checkSignal(signal: unknown): void {
  if (signal === undefined || isAbortSignal(signal)) return
  throw argumentError('The option signal', signal, 'must be an AbortSignal')
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` if the option is given and breaks its rule. */
export function checkGiven<Value>(
  option: string,
  value: Value | undefined,
  faultOf: (value: Value) => string | undefined,
): void {
  const fault = value === undefined ? undefined : faultOf(value)
  if (fault !== undefined) throw argumentError(`The option ${option}`, value, fault)
}

export const flagFault = (value: unknown): string | undefined =>
  typeof value === 'boolean' ? undefined : 'must be true or false'

/** Throws `ROLLCALL_INVALID_ARGUMENT` unless this is a registry. It may come from another copy of this package. */
export function checkRegistry(registry: unknown): void {
  if (hasMethods(registry, ['lookup', 'diagnostics'])) return
  throw argumentError('The registry', registry, 'must come from createRegistry')
}
