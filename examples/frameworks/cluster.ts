import cluster from 'node:cluster'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRegistry, optionsFromEnv } from 'rollcall'

if (cluster.isPrimary) {
  cluster.on('online', ({ process: { pid } }) => console.log(`worker ${String(pid)}`))
  // Replaces each worker that ends, until SIGTERM ends them all.
  cluster.on('exit', () => cluster.fork())
  for (let count = 0; count < 2; count++) cluster.fork()
  await new Promise((resolve) => process.on('SIGTERM', resolve))
  cluster.removeAllListeners('exit')
  for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill('SIGTERM')
} else {
  const server = createServer((_request, response) => response.end('paid'))
  await once(server.listen(process.env['PORT'] ?? 0), 'listening')
  const range = '127.0.0.1:7400-7407'
  const registry = await createRegistry({
    listen: range,
    join: range,
    safeRollouts: true,
    ...optionsFromEnv(),
  })
  registry.register({ name: 'Billing', version: '1.0.0' }, { server })
  await registry.shutdown({ signals: ['SIGTERM', 'SIGINT'] })
}
