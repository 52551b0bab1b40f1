import type * as Rollcall from '../../src/index.ts'
import { reportEvent, serve } from '../../test/processes/child-protocol.ts'

// A node of any built version, with one service. Its clock is slowed, so the parent takes the times when the events arrive.

let registry: Rollcall.Registry | undefined

const commands = {
  /** @param entry - URL of the main file of a built package */
  async start(
    entry: string,
    options: Rollcall.CreateRegistryOptions,
    service: string,
    nodes: number,
  ): Promise<void> {
    const rollcall = (await import(entry)) as typeof Rollcall
    registry = await rollcall.createRegistry(options)
    let ups = 0
    registry.subscribe(({ type, instance: { name } }) => {
      if (type === 'service_up' && ++ups === nodes) reportEvent('formed')
      if (type === 'service_down' || name === 'another') reportEvent(type, { name })
    })
    registry.tracker.on('node_suspected', ({ node: { name } }) => reportEvent('suspected', { name }))
    registry.register({ name: service, version: '1.0.0' })
  },

  write(): void {
    registry?.register({ name: 'another', version: '1.0.0' })
  },

  neighbours: (): number => registry?.diagnostics().nodes.filter(({ neighbour }) => neighbour).length ?? 0,
}

export type SlowedCommands = typeof commands

serve(commands)
