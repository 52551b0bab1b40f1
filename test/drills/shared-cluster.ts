import { afterAll } from 'vitest'
import { Cluster } from './cluster.ts'
import type { Drill, Result } from './result.ts'

/**
 * Returns a function that runs drills for the tests of a `describe`, one after the other. Starting a cluster takes most of the
 * CPU time of a drill. So if a drill passes, the next one with the same options uses the same cluster.
 */
export function useSharedCluster(): (drill: Drill) => Promise<Result> {
  let cluster: Cluster | undefined
  const close = async (): Promise<void> => {
    await cluster?.close()
    cluster = undefined
  }
  afterAll(close)
  return async ({ options, run }) => {
    if (cluster?.options !== options) await close()
    cluster ??= await Cluster.open(options)
    try {
      return await run(cluster)
    } catch (error) {
      await close()
      throw error
    }
  }
}
