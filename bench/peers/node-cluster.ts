import { Fleet } from '../../test/processes/fleet.ts'
import { bundled } from '../../test/support/bundled.ts'
import type { ClientCommands } from './client.ts'
import type { Cluster } from './system.ts'

/**
 * Creates a cluster of Node processes that run a script. The first one is the seed of the others, unless a server with
 * the address `server` connects them.
 */
export async function nodeCluster(script: URL, server?: string): Promise<Cluster> {
  const fleet = new Fleet<ClientCommands>(await bundled(script))
  let seeds = server === undefined ? [] : [server]
  let started = 0
  return {
    async start() {
      const child = fleet.spawn()
      const address = await child.ask('open', `n${started++}`, seeds)
      if (seeds.length === 0) seeds = [address]
      return child
    },
    end: () => fleet.end(),
  }
}
