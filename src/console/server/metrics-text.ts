import type { Registry as PromRegistry } from 'prom-client'
import { RollcallError } from '../../errors.ts'
import type { Registry } from '../../registry/registry.ts'

/** prom-client renames its counters for OpenMetrics, so each format needs a registry of its own. */
const PROM_REGISTRIES = {
  prometheus: new WeakMap<Registry, PromRegistry>(),
  openmetrics: new WeakMap<Registry, PromRegistry>(),
}

/** Kept, because in a bundle a module that failed to load fails only the first time. */
let loaded: ReturnType<typeof loadMetrics> | undefined

type Format = keyof typeof PROM_REGISTRIES

/** Returns the metrics of a registry in the text format of Prometheus. Rejects as `promRegistryOf`. */
export const printMetrics = async (registry: Registry): Promise<string> =>
  (await promRegistryOf(registry)).metrics()

/**
 * Returns a prom-client registry with the metrics of a registry. Its counters start at the first call. They are independent
 * of metrics that the program collects itself.
 *
 * Rejects with `ROLLCALL_METRICS_ABSENT` if prom-client is not installed.
 */
export async function promRegistryOf(
  registry: Registry,
  format: Format = 'prometheus',
): Promise<PromRegistry> {
  const { createPromRegistry, collectMetrics } = await (loaded ??= loadMetrics())
  let register = PROM_REGISTRIES[format].get(registry)
  if (register === undefined) {
    register = createPromRegistry(format)
    collectMetrics(registry, { register })
    PROM_REGISTRIES[format].set(registry, register)
  }
  return register
}

/** One registry for each format, for the option `metrics` of the HTTP API. Only OpenMetrics has exemplars. Rejects as `promRegistryOf`. */
export const promRegistriesOf = (registry: Registry): Promise<PromRegistry[]> =>
  Promise.all([promRegistryOf(registry, 'openmetrics'), promRegistryOf(registry)])

/** Loads prom-client on demand, because it is an optional dependency. */
async function loadMetrics() {
  try {
    const { Registry: Register } = await import('prom-client')
    const { collectMetrics } = await import('../../metrics/collect.ts')
    const createPromRegistry = (format: Format): PromRegistry => {
      const register = new Register()
      // The types of prom-client fix the format when the registry is made.
      if (format === 'openmetrics') register.setContentType(Register.OPENMETRICS_CONTENT_TYPE as never)
      return register
    }
    return { createPromRegistry, collectMetrics }
  } catch (error) {
    throw new RollcallError('ROLLCALL_METRICS_ABSENT', undefined, { cause: error })
  }
}
