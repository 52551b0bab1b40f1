import type { Registry as PromRegistry } from 'prom-client'
import { RollcallError } from '../../base/errors.ts'
import type { Subject } from '../../questions/subject.ts'

/** prom-client renames its counters for OpenMetrics, so each format needs a registry of its own. */
const PROM_REGISTRIES = {
  prometheus: new WeakMap<Subject, PromRegistry>(),
  openmetrics: new WeakMap<Subject, PromRegistry>(),
}

/** Kept, because in a bundle a module that failed to load fails only the first time. */
let loaded: ReturnType<typeof loadMetrics> | undefined

type Format = keyof typeof PROM_REGISTRIES

/** Returns the metrics of a registry in the text format of Prometheus. Rejects as `promRegistryOf`. */
export const printMetrics = async (subject: Subject): Promise<string> =>
  (await promRegistryOf(subject)).metrics()

/**
 * Returns a prom-client registry with the metrics of a registry. Its counters start at the first call. They are independent
 * of metrics that the program collects itself.
 *
 * Rejects with `ROLLCALL_METRICS_ABSENT` if prom-client is not installed, or too old.
 */
export async function promRegistryOf(subject: Subject, format: Format = 'prometheus'): Promise<PromRegistry> {
  const { createPromRegistry, collectMetrics } = await (loaded ??= loadMetrics())
  let register = PROM_REGISTRIES[format].get(subject)
  if (register === undefined) {
    register = createPromRegistry(format)
    collectMetrics(subject, { register })
    PROM_REGISTRIES[format].set(subject, register)
  }
  return register
}

/**
 * One registry for each format, for the option `metrics` of the HTTP API. Only OpenMetrics has exemplars, and prom-client has
 * that format from version 15 on. Rejects as `promRegistryOf`.
 */
export async function promRegistriesOf(subject: Subject): Promise<PromRegistry[]> {
  const { hasOpenMetrics } = await (loaded ??= loadMetrics())
  const formats: Format[] = hasOpenMetrics ? ['openmetrics', 'prometheus'] : ['prometheus']
  return Promise.all(formats.map((format) => promRegistryOf(subject, format)))
}

/** Loads prom-client on demand, because it is an optional dependency. */
async function loadMetrics() {
  try {
    const { Registry: Register } = await import('prom-client')
    const { checkPromClient, collectMetrics } = await import('../../metrics/collect.ts')
    checkPromClient()
    const createPromRegistry = (format: Format): PromRegistry => {
      const register = new Register()
      // The types of prom-client fix the format when the registry is made.
      if (format === 'openmetrics') register.setContentType(Register.OPENMETRICS_CONTENT_TYPE as never)
      return register
    }
    return { createPromRegistry, collectMetrics, hasOpenMetrics: 'OPENMETRICS_CONTENT_TYPE' in Register }
  } catch (error) {
    const isThere = error instanceof RollcallError && error.code === 'ROLLCALL_PACKAGE_MISMATCH'
    throw new RollcallError('ROLLCALL_METRICS_ABSENT', isThere ? error.message : undefined, { cause: error })
  }
}
