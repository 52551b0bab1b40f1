import cluster from 'node:cluster'
import { createRegistry } from '../../src/node/create.ts'

// Three workers with the same options, as `node:cluster` or PM2 runs them. Each sends its address when it sees all others.

const [name, address] = process.argv.slice(2)

if (cluster.isPrimary) {
  for (let n = 0; n < 3; n++) cluster.fork().on('message', (own) => process.send?.(own))
} else {
  const registry = await createRegistry({ cluster: name, listen: address, join: address })
  const check = setInterval(() => {
    if (registry.nodes().length < 3) return
    clearInterval(check)
    process.send?.(registry.addresses[0])
  }, 20)
}
