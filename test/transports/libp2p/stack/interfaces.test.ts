import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry } from '../../../../src/index.ts'
import { VirtualClock } from '../../../../src/testing/index.ts'
import { ProblemReports } from '../../../../src/transports/libp2p/problem-reports.ts'
import { startFailure } from '../../../../src/transports/libp2p/stack/node-lifecycle.ts'
import { portOf, startRegistry, untilOneCluster } from '../dialling/started-registries.ts'

/** For the rest of the test, the system lists these addresses. Without any, the call fails. */
function useInterfaces(...addresses: readonly string[]): void {
  const spy = vi.spyOn(os, 'networkInterfaces').mockImplementation(() => {
    if (addresses.length === 0) throw new Error('uv_interface_addresses returned EMFILE')
    return {
      eth0: addresses.map((address) => ({ address, family: address.includes(':') ? 'IPv6' : 'IPv4' })),
    } as never
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

test('a node keeps its addresses, and accepts others, while the system does not list its interfaces', async () => {
  useInterfaces('127.0.0.1')
  const warnings: string[] = []
  const node = await startRegistry({ listen: '0.0.0.0:0', allowAnyone: true }, warnings)
  const { addresses } = node
  useInterfaces()
  await untilOneCluster([node, await startRegistry({ join: `127.0.0.1:${portOf(node)}` })])
  expect(node.addresses).toEqual(addresses)
  expect(warnings).toEqual([])
})

test('a node starts where the system never lists its interfaces, and says what to set', async () => {
  useInterfaces()
  const warnings: string[] = []
  const node = await startRegistry({ listen: '0.0.0.0:0', allowAnyone: true }, warnings)
  await once(node.tracker, 'problem')
  expect(warnings).toEqual([expect.stringMatching(/does not list them.*EMFILE.*AF_NETLINK/)])
  expect(node.addresses).toEqual([`/ip4/127.0.0.1/tcp/${portOf(node)}`])
  expect(node.diagnostics().problems).toEqual({ ROLLCALL_LOOPBACK_ONLY: 1 })
})

test('the advice to listen on all interfaces does not follow that about interfaces that are not listed', () => {
  const messages: string[] = []
  const reports = new ProblemReports((_, { message }) => messages.push(message))
  reports.unknownAddresses('/ip4/127.0.0.1/tcp/1', 'EMFILE')
  reports.loopbackOnly('/ip4/127.0.0.1/tcp/1')
  expect(messages).toEqual([expect.stringContaining('EMFILE')])
})

test.each([
  ['[::]', ['127.0.0.1', '::1', 'fe80::1', '169.254.0.1', 'fd00::1']],
  ['0.0.0.0', ['127.0.0.1', '10.0.0.1', 'fd00::1']],
  ['0.0.0.0', ['127.0.0.1', '::1']],
  ['0.0.0.0', []],
])('advice names %s on a host with the addresses %j', (wildcard, addresses) => {
  useInterfaces(...addresses)
  const messages: string[] = []
  new ProblemReports((_, { message }) => messages.push(message)).loopbackOnly('/ip4/127.0.0.1/tcp/1')
  expect(messages[0]).toContain(`'${wildcard}:7400'`)
  const failure = new Error('Error: listen EADDRNOTAVAIL: address not available 10.9.9.9:7400')
  expect(startFailure(failure)).toContain(`or to ${wildcard}.`)
})

test('a problem of the start is reported also if the clock of a test stands still', async () => {
  const registry = await createRegistry({ allow: ['billing-1'], clock: new VirtualClock() })
  expect(await once(registry.tracker, 'problem')).toMatchObject([{ where: 'billing-1' }])
  await registry.close()
})
