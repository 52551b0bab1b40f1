import { do_not_optimize, measure } from 'mitata'
import { createRegistry } from '../src/index.ts'
import { MemoryNetwork, memoryTransport } from '../src/testing/index.ts'
import { printTable, quantile } from './cluster/report.ts'
import { expectEqual, fastest } from './services.ts'

// Measures `register` and `lookupAll` of a whole registry, with many instances of one service.

const INSTANCES = 1_000
const ROUNDS = 50

const specs = Array.from({ length: INSTANCES }, (_, n) => ({
  name: 'Invoices',
  version: '2.1.0',
  address: `host-${n}:4000`,
}))

/** Returns a new registry with all instances, and the time of one `register`, µs. */
async function fill() {
  const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
  const ms = fastest(1, () => {
    for (const spec of specs) registry.register(spec)
  })
  expectEqual('instances', registry.lookupAll('Invoices', '~> 2.0').length, INSTANCES)
  return { registry, us: (1_000 * ms) / INSTANCES }
}

const times: number[] = []
for (let round = 0; round < ROUNDS; round++) {
  const { registry, us } = await fill()
  times.push(us)
  await registry.close()
}
const { registry } = await fill()
const { p50: ns } = await measure(() => do_not_optimize(registry.lookupAll('Invoices', '~> 2.0')))
await registry.close()

const [us, millions] = [quantile(times, 0.5), 1_000 / ns]
printTable('register', [
  {
    what: `register, median of ${ROUNDS} rounds`,
    figure: `${us.toFixed(1)} µs`,
    budget: '≤ 15 µs',
    isMet: us <= 15,
  },
  { what: '… in the first round, before Node has compiled it', figure: `${times[0]?.toFixed(1)} µs` },
  {
    what: `lookupAll of ${INSTANCES} instances`,
    figure: `${millions.toFixed(1)} M/s`,
    budget: '≥ 5 M/s',
    isMet: millions >= 5,
  },
])
