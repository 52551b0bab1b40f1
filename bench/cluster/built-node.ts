import type * as Rollcall from '../../src/index.ts'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'
import { collectGarbage } from '../services.ts'

// A node of any built version, with one service. Times are monotonic ms.

let filledAt: number | undefined
let downs = 0
let downAt: number | undefined

const commands = {
  /**
   * Returns when the node was up.
   *
   * @param entry - URL of the main file of a built package
   */
  async open(entry: string, options: Rollcall.CreateRegistryOptions, nodes: number): Promise<number> {
    const { createRegistry } = (await import(entry)) as typeof Rollcall
    const registry = await createRegistry(options)
    const upAt = monotonicNow()
    let ups = 0
    registry.on('service_down', () => {
      downs++
      downAt = monotonicNow()
    })
    registry.subscribe(({ type }) => {
      if (type === 'service_up' && ++ups - downs === nodes) filledAt ??= monotonicNow()
    })
    registry.register({ name: `service-${process.pid}`, version: '1.0.0' })
    return upAt
  },

  /** Returns when it first had the services of all nodes, how many it has lost, and when it last lost one. */
  result: () => ({ filledAt, downs, downAt }),

  collect: collectGarbage,
}

export type BuiltCommands = typeof commands

serve(commands)
