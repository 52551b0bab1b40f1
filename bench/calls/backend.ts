import { createRegistry, type CreateRegistryOptions } from '../../src/index.ts'
import { bundled } from '../../test/support/bundled.ts'
import { CLUSTER } from '../../test/support/cluster-name.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import type { ServerCommands } from './server.ts'

export type Cluster = Pick<CreateRegistryOptions, 'cluster' | 'join'>

export interface Backend {
  readonly cluster: Cluster
  /** The URL of the server. */
  readonly address: string
  readonly end: () => Promise<unknown>
}

/** Starts one server of the service `web`. */
export async function startBackend(): Promise<Backend> {
  const servers = new Fleet<ServerCommands>(await bundled(new URL('./server.ts', import.meta.url)))
  const registry = await createRegistry({ cluster: CLUSTER })
  const cluster = { cluster: CLUSTER, join: registry.addresses }
  await servers.spawn().ask('open', cluster)
  const { address = '' } = await registry.waitFor('web', undefined, { timeoutMs: 60_000 })
  return { cluster, address, end: () => Promise.all([servers.end(), registry.close()]) }
}
