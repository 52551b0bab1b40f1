import type * as Rollcall from '../../src/index.ts'
import { monotonicNow, serve } from '../../test/processes/child-protocol.ts'
import { collectGarbage } from '../services.ts'

// A node of any built version, with one service. Times are monotonic ms.

let filledAt: number | undefined
let downs = 0
/** When each event last came. */
const times: { upAt?: number; downAt?: number; suspectedAt?: number } = {}
let opened: { readonly rollcall: typeof Rollcall; readonly registry: Rollcall.Registry } | undefined

const commands = {
  /**
   * Returns when the node was up.
   *
   * @param entry - URL of the main file of a built package
   */
  async open(entry: string, options: Rollcall.CreateRegistryOptions, nodes: number): Promise<number> {
    const rollcall = (await import(entry)) as typeof Rollcall
    const registry = await rollcall.createRegistry(options)
    opened = { rollcall, registry }
    const upAt = monotonicNow()
    let ups = 0
    registry.on('service_down', () => {
      downs++
      times.downAt = monotonicNow()
    })
    registry.on('service_up', () => (times.upAt = monotonicNow()))
    registry.tracker.on('node_suspected', () => (times.suspectedAt = monotonicNow()))
    registry.subscribe(({ type }) => {
      if (type === 'service_up' && ++ups - downs === nodes) filledAt ??= monotonicNow()
    })
    registry.register({ name: `service-${process.pid}`, version: '1.0.0' })
    return upAt
  },

  /** Registers another service, and sends it at once. Returns when it began. */
  write(): number {
    const at = monotonicNow()
    opened?.registry.register({ name: 'another', version: '1.0.0' })
    opened?.registry.tracker.flush()
    return at
  },

  /** From now on, users enter a room. Each leaves again after a thousand others. */
  keepWriting(perSecond: number): void {
    if (opened === undefined) throw new Error('the node is not open')
    const { rollcall, registry } = opened
    const monitor = new rollcall.Monitor()
    let users = 0
    setInterval(() => {
      registry.tracker.track(monitor, 'room', `${process.pid} ${++users}`, { status: 'online' })
      if (users > 1_000) registry.tracker.untrack(monitor, 'room', `${process.pid} ${users - 1_000}`)
    }, 1_000 / perSecond).unref()
  },

  /** Returns when it first had the services of all nodes, how many it has lost, and the times of its last events. */
  result: () => ({ filledAt, downs, ...times }),

  collect: collectGarbage,
}

export type BuiltCommands = typeof commands

serve(commands)
