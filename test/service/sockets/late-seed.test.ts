import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { createClient, serve } from '../../../src/service/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'

const BILLING = { name: 'Billing', version: '2.1.0' }
const paid = (_, response) => response.end('paid')

async function closing(starting) {
  const registry = await starting
  onTestFinished(() => registry.close())
  return registry
}

const dialOf = (registry) => registry.diagnostics().dials[0]

test.concurrent.for([
  ['a call', (registry) => createClient(registry, BILLING, { deadlineMs: 60_000 })('/')],
  ['serve', (registry) => serve(registry, { ...BILLING, name: 'Orders' }, paid)],
])('%s does not wait for the back-off of a seed', async ([, wait], { expect, onTestFinished }) => {
  const address = `127.0.0.1:${await freePort()}`
  const registry = await createRegistry({ cluster: CLUSTER, join: address })
  onTestFinished(() => registry.close())
  await expect.poll(() => dialOf(registry)?.nextInMs, { timeout: 90_000 }).toBeGreaterThan(4_000)
  // A seed that has refused a dial a moment ago is left to the next round of the search.
  const { nextInMs } = dialOf(registry)
  await expect.poll(() => dialOf(registry).nextInMs).toBeLessThan(nextInMs - 200)
  const seed = await createRegistry({ cluster: CLUSTER, listen: address })
  onTestFinished(() => seed.close())
  await serve(seed, BILLING, paid)
  const waiting = wait(registry)
  await expect.poll(() => dialOf(registry)?.nextInMs ?? 0, { timeout: 1_000 }).toBeLessThanOrEqual(0)
  await waiting
})

test('a new node dials a silent seed every second for 10 s, but calls no function more often', async () => {
  let calls = 0
  const find = () => {
    calls++
    return []
  }
  const registry = await closing(createRegistry({ cluster: CLUSTER, join: ['127.0.0.1:1', find] }))
  const start = performance.now()
  await expect.poll(() => dialOf(registry)?.nextInMs, { timeout: 90_000 }).toBeGreaterThan(4_000)
  expect(performance.now() - start).toBeGreaterThan(9_000)
  expect(calls).toBeLessThan(10)
})

test('a seed that is slow keeps its back-off, with which its time-out grows', async () => {
  const slow = createServer((socket) => socket.on('error', () => undefined).resume())
  await once(slow.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void slow.close())
  const join = `127.0.0.1:${slow.address().port}`
  const registry = await closing(createRegistry({ cluster: CLUSTER, join, dialTimeoutMs: 200 }))
  void serve(registry, BILLING, paid).catch(String)
  await expect.poll(() => dialOf(registry)?.nextInMs, { timeout: 90_000 }).toBeGreaterThan(2_000)
})

test('the back-off returns when serve is ready, and when no call waits', async () => {
  const registry = await closing(createRegistry({ cluster: CLUSTER, join: '127.0.0.1:1' }))
  await serve(registry, BILLING, paid, { aloneMs: 0 })
  await expect(createClient(registry, { ...BILLING, name: 'None' })('/', { deadlineMs: 50 })).rejects.toThrow(
    'None',
  )
  await expect.poll(() => dialOf(registry)?.nextInMs, { timeout: 90_000 }).toBeGreaterThan(4_000)
})
