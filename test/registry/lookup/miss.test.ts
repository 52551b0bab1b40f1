import { expect, test } from 'vitest'
import { cluster, SimulatedNetwork } from '../../../src/testing/index.ts'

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
