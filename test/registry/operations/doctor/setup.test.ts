import { describe, expect, test, vi } from 'vitest'
import type { Logger } from '../../../../src/index.ts'
import { isLocalAddress } from '../../../../src/registry/definition/local-addresses.ts'
import { cluster, simAddress, SimNode, simulate } from '../../../../src/testing/index.ts'
import { examine, expectOnly, summariesOf } from './examined.ts'

function warningsTo(lines: string[]): Logger {
  const ignore = (): void => undefined
  return { debug: ignore, info: ignore, warn: (line: string) => void lines.push(line), error: ignore }
}

const about = (lines: readonly string[], text: string): string[] =>
  lines.filter((line) => line.includes(text))

describe('a node that is alone', () => {
  test('says so in the log, the diagnostics and the doctor, until it has joined, and again when the others left', () =>
    simulate({ seed: 1 }, async (net) => {
      const lines: string[] = []
      const join = [simAddress('a'), simAddress('b')]
      const a = await SimNode.start({ net, name: 'a', join, options: { logger: warningsTo(lines) } })
      await net.run(9_000)
      expect(about(lines, 'is alone')).toEqual([])
      await net.run(2_000)
      expect(about(lines, 'is alone')).toEqual([expect.stringContaining(`; ${simAddress('b')}: `)])
      expect(a.registry.diagnostics()).toMatchObject({ alone: true, seeds: [{ own: true }, { own: false }] })
      expect(expectOnly(await examine(a), 'node-alone')).toMatchObject({ severity: 'warning', nodes: [a.id] })

      const b = await SimNode.start({ net, name: 'b', join, options: {} })
      await net.run(120_000)
      expect(about(lines, 'is alone')).toHaveLength(1)
      expect(a.registry.diagnostics().alone).toBe(false)
      expect(summariesOf(await examine(a))).toEqual([])

      await net.settle(b.close())
      await net.run(11_000)
      expect(about(lines, 'is alone')).toHaveLength(2)
    }))

  test('but connected is told of its sync, and not of the option join', () =>
    simulate({ seed: 1 }, async (net) => {
      const lines: string[] = []
      const a = await SimNode.start({
        net,
        name: 'a',
        join: [simAddress('b')],
        options: { logger: warningsTo(lines) },
      })
      vi.spyOn(a.transport, 'neighbours').mockReturnValue(['b'])
      await net.run(11_000)
      expect(about(lines, 'is alone')).toEqual([])
      expect(about(lines, 'connected to 1 node, but no sync has finished')).toHaveLength(1)
      expect(expectOnly(await examine(a), 'node-alone').advice).toContain('MTU')
    }))

  test.each([[[]], [[simAddress('a')]]])('says nothing if it was told to join %j', (join) =>
    simulate({ seed: 1 }, async (net) => {
      const lines: string[] = []
      const a = await SimNode.start({ net, name: 'a', join, options: { logger: warningsTo(lines) } })
      await net.run(60_000)
      expect(about(lines, 'is alone')).toEqual([])
      expect(a.registry.diagnostics().alone).toBe(false)
      expect(summariesOf(await examine(a))).toEqual([])
    }),
  )
})

describe('an instance with a local address', () => {
  /** Lets a simulated node advertise IP addresses as well. */
  function moveTo({ transport, address }: SimNode, ...hosts: readonly string[]): void {
    vi.spyOn(transport, 'addresses').mockReturnValue([
      address,
      ...hosts.map((host) => `/ip4/${host}/tcp/7400`),
    ])
  }

  const BILLING = { name: 'Billing', version: '1.0.0', address: 'http://127.0.0.1:8080' }

  test('is reported by its owner and by the doctor of each node, until the address is corrected', () =>
    simulate({ seed: 1 }, async (net) => {
      const lines: string[] = []
      const [a, b] = (await cluster(2, { net, logger: warningsTo(lines) })) as [SimNode, SimNode]
      moveTo(a, '198.51.100.1', '172.17.0.1')
      moveTo(b, '198.51.100.2', '172.17.0.1')
      await net.run(10_000)
      const billing = a.registry.register(BILLING)
      b.registry.register({ name: 'Mail', version: '1.0.0', address: 'http://198.51.100.2:8080' })
      await net.run(1_000)
      billing.update({ weight: 2 })
      await net.run(1_000)
      expect(about(lines, 'has the address')).toEqual([
        expect.stringContaining('"Billing" has the address http://127.0.0.1:8080'),
      ])
      for (const node of [a, b]) {
        const finding = expectOnly(await examine(node), 'address-local')
        expect(finding).toMatchObject({ service: 'Billing', nodes: [a.id] })
        expect(finding.evidence).toContain('a registered http://127.0.0.1:8080')
      }
      billing.update({ address: 'http://198.51.100.1:8080' })
      await net.run(120_000)
      expect(summariesOf(await examine(b))).toEqual([])
      expect(about(lines, 'has the address')).toHaveLength(1)
    }))

  test('is right while all nodes are on one host, and reported when the first node elsewhere appears', () =>
    simulate({ seed: 1 }, async (net) => {
      const lines: string[] = []
      const [a, b] = (await cluster(2, { net, logger: warningsTo(lines) })) as [SimNode, SimNode]
      for (const node of [a, b]) moveTo(node, '198.51.100.1')
      await net.run(10_000)
      a.registry.register(BILLING)
      await net.run(1_000)
      expect(summariesOf(await examine(b))).toEqual([])
      expect(about(lines, 'has the address')).toEqual([])
      moveTo(b, '198.51.100.2')
      await net.run(10_000)
      expect(about(lines, 'has the address')).toEqual([expect.stringContaining('such as b,')])
    }))

  test.each([
    ...[
      '127.0.0.1:80',
      'http://127.8.0.1',
      'localhost:80',
      'https://App.Localhost/x',
      'http://[::1]:80',
      'http://[::]:80',
    ].map((address) => [address, true] as const),
    ...[
      '0.0.0.0:80',
      'grpc://0.0.0.0:1',
      'http://[::ffff:127.0.0.1]:80',
      'http://[0:0:0:0:0:0:0:1]:80',
      'redis://localhost',
    ].map((address) => [address, true] as const),
    ...['10.0.0.127:80', 'http://localhost.example', 'http://a/127.0.0.1', 'http://[fd00::1]:80'].map(
      (address) => [address, false] as const,
    ),
  ])('%s is local: %s', (address, isLocal) => {
    expect(isLocalAddress(address)).toBe(isLocal)
  })
})
