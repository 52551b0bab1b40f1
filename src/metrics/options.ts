import { register as globalRegister } from 'prom-client'
import type { Registry, RegistryContentType } from 'prom-client'
import { argumentError, checkOptions } from '../base/validation.ts'
import { resolveNaming, type Naming, type NamingOptions } from './naming.ts'

/** In the format of Prometheus, or in OpenMetrics, which has exemplars. */
type Register = Registry<RegistryContentType>

export interface MetricsOptions extends NamingOptions {
  /** The prom-client registry for the metrics. Default: its global registry. */
  readonly register?: Register | undefined
}

export interface ResolvedMetricsOptions extends Naming {
  readonly register: Register
}

/** Checks the options and fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveMetricsOptions(options: MetricsOptions): ResolvedMetricsOptions {
  checkOptions(options, ['register', 'prefix', 'maxServices'])
  const { register = globalRegister } = options
  if (!isRegister(register)) {
    throw argumentError('The option register', register, 'must be a Registry from prom-client')
  }
  return { register, ...resolveNaming(options) }
}

/** Checks the methods, not the class: the program may use another copy of prom-client. */
function isRegister(register: unknown): boolean {
  return (
    typeof register === 'object' &&
    register !== null &&
    ['registerMetric', 'removeSingleMetric', 'getSingleMetric'].every(
      (method) => typeof Reflect.get(register, method) === 'function',
    )
  )
}
