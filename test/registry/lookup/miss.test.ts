import { expect, test, vi } from 'vitest'
import { cluster, SimulatedNetwork, type SimNode } from '../../../src/testing/index.ts'

const versions = (count: number) => Array.from({ length: count }, (_, minor) => ({ version: `1.${minor}.0` }))
const starting = (count: number) => Array.from({ length: count }, () => ({ state: 'starting' }))

test.each([
  ['all of eight versions', versions(8), /do not match: (1\.\d\.0, ){7}1\.\d\.0\.?$/],
  ['eight of nine versions', versions(9), /do not match: (1\.\d\.0, ){8}…\.?$/],
  ['all of three instances', starting(3), /(\. Billing 2\.0\.0 on \S+ is starting, not ready){3}\.?$/],
  ['three of four instances', starting(4), /(not ready.*){3}lists the other instances\.?$/],
  ['instances and versions', [...starting(1), ...versions(1)], /not ready.*do not match: 1\.0\.0\.?$/],
  ['a name in another case', [{ name: 'Mailing' }, { name: 'BILLING' }], /a service "BILLING"\.?$/],
  ['no other name', [{ name: 'Mailing' }], /^(?!.*\. ).*Billing/],
])('the error of a miss names %s', async (_, instances, cause) => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { registry } = (await cluster(1, { net }))[0]!
  for (const instance of instances) registry.register({ name: 'Billing', version: '2.0.0', ...instance })
  await expect(net.settle(registry.waitFor('Billing', '~> 2.0', { timeoutMs: 1 }))).rejects.toThrow(cause)
})

const whyMissed = (net: SimulatedNetwork, { registry }: SimNode, name = 'Billing') =>
  net.settle(registry.waitFor(name, '~> 2.0', { timeoutMs: 1 })).then(String, String)

test('the reason follows each change of the service', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [node] = await cluster(1, { net })
  expect(await whyMissed(net, node, 'billing')).not.toContain('case-sensitive')
  const registration = node.registry.register({ name: 'Billing', version: '1.0.0' })
  expect(await whyMissed(net, node)).toContain('do not match: 1.0.0')
  node.registry.register({ name: 'Billing', version: '1.1.0' })
  registration.unregister()
  expect(await whyMissed(net, node)).toContain('do not match: 1.1.0')
  await net.run(1_000)
  expect(await whyMissed(net, node, 'billing')).toContain('case-sensitive')
})

test('the reason names refused instances and those of lost nodes, which it searches once for each change', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [caller, , host] = await cluster(3, { net, authorize: (_, { version }) => version !== '2.0.0' })
  const searches = vi.spyOn(caller.tracker, 'hidden')
  expect(await whyMissed(net, caller)).not.toContain('It has instances')
  host.registry.register({ name: 'Billing', version: '2.0.0' })
  await net.run(5_000)
  expect(await whyMissed(net, caller)).toMatch(/\)\. It has instances that the option authorize refuses\.$/)
  net.isolate(host)
  for (let round = 0; round < 3; round++) {
    await net.run(60_000)
    expect(await whyMissed(net, caller)).toMatch(/\)\. It has instances on nodes that are down\.$/)
  }
  expect(searches).toHaveBeenCalledTimes(2)
})
