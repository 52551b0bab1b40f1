import cluster from 'node:cluster'
import { optionsFromEnv } from 'rollcall'
import { serve, startRegistry } from 'rollcall/service'

if (cluster.isPrimary) {
  cluster.on('online', ({ process: { pid } }) => console.log(`worker ${String(pid)}`))
  // Replaces each worker that ends, until SIGTERM ends them all.
  cluster.on('exit', () => cluster.fork())
  for (let count = 0; count < 2; count++) cluster.fork()
  await new Promise((resolve) => process.on('SIGTERM', resolve))
  cluster.removeAllListeners('exit')
  for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill('SIGTERM')
} else {
  const range = '127.0.0.1:7400-7407'
  const registry = await startRegistry({ listen: range, join: range, ...optionsFromEnv() })
  await serve(registry, { name: 'Billing', version: '1.0.0' }, (_request, response) => response.end('paid'))
}
