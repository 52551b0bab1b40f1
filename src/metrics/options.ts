import { register as globalRegister } from 'prom-client'
import type { Registry, RegistryContentType } from 'prom-client'
import { hasMethods } from '../base/validation.ts'
import { readAll, rule } from '../base/option-table.ts'
import { NAMING_OPTIONS, type Naming, type NamingOptions } from './naming.ts'

/** In the format of Prometheus, or in OpenMetrics, which has exemplars. */
type Register = Registry<RegistryContentType>

export interface MetricsOptions extends NamingOptions {
  /** The prom-client registry for the metrics. Default: its global registry. */
  readonly register?: Register | undefined
}

export interface ResolvedMetricsOptions extends Naming {
  readonly register: Register
}

/** Checks the methods, not the class: the program may use another copy of prom-client. */
const REGISTER = rule('must be a Registry from prom-client', (value) =>
  hasMethods(value, ['registerMetric', 'removeSingleMetric', 'getSingleMetric']),
)

/** Checks the options and fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export const resolveMetricsOptions = (options: MetricsOptions): ResolvedMetricsOptions =>
  readAll({ register: [REGISTER, globalRegister], ...NAMING_OPTIONS }, options)
