import type { Block } from '../../bench/cluster/blocks.ts'
import type { Cluster, ClusterOptions } from './cluster.ts'
import type { Timeline } from './timeline.ts'

/** What a drill has measured. Times are ms since the fault. */
export interface Result {
  readonly detectedMs?: number
  readonly restoredMs: number
  /** The calls of the client since the fault. */
  readonly calls: number
  readonly failed: number
  readonly timeline?: Timeline
  /** The longest block of any node. Only storms measure it. */
  readonly block?: Pick<Block, 'wallMs' | 'unhinderedMs'>
}

export interface Drill {
  /** The cluster that it needs. */
  readonly options: ClusterOptions
  /** Makes a fault or a storm happen. Rejects if the outcome is wrong. */
  readonly run: (cluster: Cluster) => Promise<Result>
}
