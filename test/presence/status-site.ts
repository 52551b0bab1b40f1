import { Monitor } from '../../src/index.ts'
import { createPresence, type Presence } from '../../src/presence/index.ts'
import {
  cluster,
  simulate,
  VIRTUAL_WALL_START,
  type SimNode,
  type SimNodeOptions,
  type SimulatedNetwork,
} from '../../src/testing/index.ts'
import { ROOM } from './rooms.ts'
import { Table } from './table.ts'

/** A cut shows after 30 s, and a repeat comes 35 s later. */
export const SETTLED_MS = 80_000

export interface Site {
  readonly net: SimulatedNetwork
  /** The first one reports, and the second is its deputy. */
  readonly nodes: SimNode[]
  readonly table: Table
  readonly presences: ReadonlyMap<SimNode, Presence>
  /** The true time, in ms since the epoch. */
  readonly now: () => number
  readonly serve: (node: SimNode) => Presence
  readonly enter: (node: SimNode, key: string) => Monitor
}

export const withSite = (
  size: number,
  { graceMs = 0, ...options }: SimNodeOptions & { graceMs?: number },
  work: (site: Site) => Promise<void>,
) =>
  simulate({ seed: 1 }, async (net) => {
    const table = new Table()
    const presences = new Map<SimNode, Presence>()
    const serve = (node: SimNode) => {
      const { clock } = node
      const presence = createPresence(node.tracker, { graceMs })
      presences.set(
        node,
        presence.on('status', (status) => clock.killed || table.write(status)),
      )
      return presence
    }
    const enter = (node: SimNode, key: string) => {
      const tab = new Monitor()
      presences.get(node)!.set(tab, ROOM, key)
      net.onEnd(() => tab.close())
      return tab
    }
    const nodes = await cluster(size, { net, ...options })
    for (const node of nodes) {
      serve(node)
      await net.run(100)
    }
    await net.run(1_500)
    const now = () => Math.floor(VIRTUAL_WALL_START + net.clock.now())
    await work({ net, nodes, table, presences, now, serve, enter })
  })
