import { createRegistry } from '../../src/index.ts'
import { bundled } from '../../test/support/bundled.ts'
import { CLUSTER } from '../../test/support/cluster-name.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import type { WebCommands } from '../../test/processes/web.ts'
import type { WorkerCommands } from './worker.ts'

/** Starts one server of the service `web` that answers with `answer` after `workMs`, and a fleet for its clients. */
export async function startBackend(workMs = 0) {
  const servers = new Fleet<WebCommands>(
    await bundled(new URL('../../test/processes/web.ts', import.meta.url)),
  )
  const workers = new Fleet<WorkerCommands>(await bundled(new URL('./worker.ts', import.meta.url)))
  const registry = await createRegistry({ cluster: CLUSTER })
  const cluster = { cluster: CLUSTER, join: registry.addresses }
  const server = servers.spawn()
  await server.ask('behave', { workMs })
  await server.ask('open', cluster)
  const { address = '' } = await registry.waitFor('web', undefined, { timeoutMs: 60_000 })
  const end = () => Promise.all([servers.end(), workers.end(), registry.close()])
  return { workers, cluster, address, answer: String(server.pid), end }
}
