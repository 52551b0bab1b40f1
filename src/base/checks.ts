import { keyOfVersion, OTHER_COPY } from './copies.ts'
import { isAbortSignal } from './realms.ts'
import { argumentError, hasMethods } from './validation.ts'

/** Throws `ROLLCALL_INVALID_ARGUMENT` unless the option is undefined or an `AbortSignal`. */
export function checkSignal(signal: unknown): void {
  if (signal === undefined || isAbortSignal(signal)) return
  throw argumentError('The option signal', signal, 'must be an AbortSignal')
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` unless this is a registry of this version. It may come from another copy of it. */
export function checkRegistry(registry: unknown): void {
  if (!hasMethods(registry, ['lookup', 'diagnostics']))
    throw argumentError('The registry', registry, 'must come from createRegistry')
  checkRegistryOrTracker(registry)
}

/** As `checkRegistry`, but a tracker passes too. */
export function checkRegistryOrTracker(node: unknown): void {
  if (!hasMethods(node, ['nodes', 'diagnostics']))
    throw argumentError('The registry', node, 'must come from createRegistry or createTracker')
  const { tracker = node } = node as { readonly tracker?: unknown }
  // `shareClass` gives this key to the trackers of all copies of this version.
  if (!(keyOfVersion('Tracker') in Object(tracker)))
    throw argumentError('The registry', node, `it ${OTHER_COPY}`)
}
