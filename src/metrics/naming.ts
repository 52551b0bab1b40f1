import { argumentError } from '../base/validation.ts'

/** Options for the names and labels of the metrics. */
export interface NamingOptions {
  /** Start of every metric name. Default `rollcall_`. Registries that report to the same place need different prefixes. */
  readonly prefix?: string | undefined
  /**
   * Number of services that get their own value of the label `service`. Default 100. Further services share the value `other`.
   * Each value creates five time series.
   */
  readonly maxServices?: number | undefined
}

/** `NamingOptions`, checked, with every default filled in. */
export interface Naming {
  readonly prefix: string
  readonly maxServices: number
}

/** 100 services make 500 time series, which is few for one Prometheus target. */
export const METRICS_DEFAULTS = {
  prefix: 'rollcall_',
  maxServices: 100,
} as const satisfies NamingOptions

/** Checks the values and fills in the defaults. Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function resolveNaming({
  prefix = METRICS_DEFAULTS.prefix,
  maxServices = METRICS_DEFAULTS.maxServices,
}: NamingOptions): Naming {
  if (typeof prefix !== 'string' || !/^[a-zA-Z_:][a-zA-Z0-9_:]*$/.test(prefix)) {
    throw argumentError(
      'The option prefix',
      prefix,
      'must be a valid start of a Prometheus metric name: letters, digits, _ and :, not a digit first',
    )
  }
  if (!Number.isSafeInteger(maxServices) || maxServices < 0) {
    throw argumentError('The option maxServices', maxServices, 'must be a whole number, at least 0')
  }
  return { prefix, maxServices }
}
