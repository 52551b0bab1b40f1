import { internalsOf } from '../tracker/internals.ts'
import { createTracker } from '../tracker/tracker.ts'
import { checkOption, isRecord } from '../base/validation.ts'
import { splitRegistryOptions, type RegistryOptions } from './options.ts'
import { Registry } from './registry.ts'

/**
 * Starts a node: a tracker with a registry on it. Resolves when the node listens; services of other nodes appear as it meets them.
 * Rejects with `ROLLCALL_INVALID_OPTION` before anything has started, or as `createTracker`.
 */
export async function createRegistry(options: RegistryOptions): Promise<Registry> {
  checkOption(isRecord(options), 'options', options, 'must be an object')
  const { behaviour, trackerOptions } = splitRegistryOptions(options)
  const tracker = await createTracker(trackerOptions)
  return new Registry({ ...internalsOf(tracker), tracker }, behaviour)
}
