import { defaultsOf, matching, whole, type OptionTable, type Resolved } from '../base/option-table.ts'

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

/** 100 services make 500 time series, which is few for one Prometheus target. */
export const NAMING_OPTIONS = {
  prefix: [
    matching(
      /^[a-zA-Z_:][a-zA-Z0-9_:]*$/,
      'must be a valid start of a Prometheus metric name: letters, digits, _ and :, not a digit first',
    ),
    'rollcall_',
  ],
  maxServices: [whole(0), 100],
} as const satisfies OptionTable<NamingOptions>

export const METRICS_DEFAULTS = defaultsOf(NAMING_OPTIONS)

export type Naming = Resolved<NamingOptions, typeof NAMING_OPTIONS>
