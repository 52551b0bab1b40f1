import cluster from 'node:cluster'
import { createRegistry } from '../../src/node/create.ts'
import { serveHttp } from '../../src/http/server.ts'

// A program with two workers, as `node:cluster` or PM2 runs it. Each worker sends its ports to the parent of the program.

if (cluster.isPrimary) {
  for (let n = 0; n < 2; n++) cluster.fork().on('message', (ports) => process.send?.(ports))
} else {
  const registry = await createRegistry({ profile: 'local' })
  const { port } = await serveHttp(registry, { port: 0 })
  process.send?.([/\d+$/.exec(registry.addresses[0] ?? '')?.[0], String(port)])
}
