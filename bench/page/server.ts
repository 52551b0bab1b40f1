import { serveHttp } from '../../src/http/index.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { memoryTransport } from '../../src/testing/memory/transport.ts'

// Serves the page of a cluster of five nodes. Arguments: the numbers of instances and of services. It sends its URL to
// the parent process. Each message of the parent makes one more instance unready.

const NODES = 5
const [instances = 0, services = 1] = process.argv.slice(2).map(Number)

const network = new MemoryNetwork()
const start = (at: number) =>
  createRegistry({
    transport: memoryTransport(network, { address: `/memory/${at}`, join: ['/memory/0'] }),
    name: `node-${at}`,
    zone: `zone-${at % 3}`,
    flush: 'eager',
  })
const hub = await start(0)
const registries = [hub, ...(await Promise.all(Array.from({ length: NODES - 1 }, (_, at) => start(at + 1))))]
const handles = registries.flatMap((registry, node) =>
  Array.from({ length: instances / NODES }, (_, count) => {
    const at = node * (instances / NODES) + count
    return registry.register({
      name: `service-${at % services}`,
      version: `1.${at % 3}.0`,
      address: `http://10.0.${at >> 8}.${at & 255}:8080`,
    })
  }),
)
while (hub.services().length < instances) await new Promise((resolve) => setTimeout(resolve, 100))

const server = await serveHttp(hub, { port: 0 })
process.on('message', () => handles.pop()?.setState('unready'))
process.on('disconnect', () => process.exit())
process.send?.(server.url)
