import { expect, test } from 'vitest'
import { serversOf } from '../../../../src/http/discovery/servers.ts'
import type { LookupOptions } from '../../../../src/registry/api/lookups.ts'
import type { RegistrationHandle } from '../../../../src/registry/registration/handle.ts'
import { cluster, simulate, type SimNode } from '../../../../src/testing/index.ts'
import {
  ADMINISTRATORS,
  MINUTE_MS,
  percentages,
  pull,
  TOLD_MS,
  withCluster,
  withNode,
} from './lever-cluster.ts'

/** Registers instances of Billing, each given as `version zone`. Their ports count from 1. */
const offer = ({ registry }: SimNode, ...instances: readonly string[]): RegistrationHandle[] =>
  instances.map((text, at) => {
    const [version = '', zone] = text.split(' ')
    return registry.register({ name: 'Billing', version, zone, address: `host:${at + 1}` })
  })

const shiftVersion = (node: SimNode, version: string, percent: number): string =>
  pull(node, { kind: 'shift', service: 'Billing', version, percent })

const shiftZone = (node: SimNode, zone: string, percent: number): string =>
  pull(node, { kind: 'shift', zone, percent })

const shares = ({ registry }: SimNode, field: 'version' | 'zone' | 'address', options?: LookupOptions) =>
  percentages(() => registry.lookup('Billing', undefined, options), field)

const reasons = ({ registry }: SimNode, options?: LookupOptions): string[] =>
  registry.explain('Billing', undefined, options).map(({ reason }) => reason)

test('a canary gets its share from a selector of another node, until the lever ends', async () => {
  await withCluster(async ({ net, admin, owner, caller }) => {
    offer(owner, '2.0.0', '1.1.0', '1.1.0', '1.0.0')
    await net.run(TOLD_MS)
    const selector = caller.registry.select('Billing')
    const next = () => percentages(() => selector.next(), 'address')
    expect(next()).toEqual({ 'host:1': 100 })
    const id = shiftVersion(admin, '2.0.0', 10)
    await net.run(TOLD_MS)
    expect(next()).toEqual({ 'host:1': 10, 'host:2': 45, 'host:3': 45 })
    expect(reasons(caller)).toEqual(['returned', 'returned', 'returned', 'older'])
    const texts = caller.registry.explain('Billing').map(({ text }) => text)
    expect(texts[0]).toContain(`The lever ${id} gives its version 10 % of the lookups (incident 7)`)
    expect(texts[3]).toContain('but 1.1.0 is newer')
    await net.run(MINUTE_MS)
    expect(next()).toEqual({ 'host:1': 100 })
  })
})

test.each(['round-robin', 'random', 'weighted', 'least-pending', 'first'] as const)(
  'the balance %s keeps the share, also while the service changes',
  async (balance) => {
    await withNode((node) => {
      const [handle] = offer(node, '1.0.0', '1.0.0', '2.0.0', '2.0.0', '2.0.0')
      shiftVersion(node, '2.0.0', 20)
      const selector = node.registry.select('Billing', undefined, { balance })
      const next = (key: string) => {
        if (key.endsWith('0')) handle?.update({ metadata: { key } })
        return selector.next()
      }
      expect(percentages(next, 'version')).toEqual({ '1.0.0': 80, '2.0.0': 20 })
    })
  },
)

test('with the balance hash, all nodes send a key to the same instance', async () => {
  await withCluster(async ({ net, admin, owner, caller }) => {
    offer(owner, '1.0.0', '1.0.0', '2.0.0', '2.0.0')
    shiftVersion(admin, '2.0.0', 30)
    await net.run(TOLD_MS)
    const next = ({ registry }: SimNode, key: string) =>
      registry.lookup('Billing', '*', { balance: 'hash', key })
    const canary = percentages((key) => next(caller, key), 'version')['2.0.0'] ?? 0
    expect(Math.abs(canary - 30)).toBeLessThan(5)
    for (let key = 0; key < 50; key++) expect(next(caller, String(key))).toEqual(next(admin, String(key)))
  })
})

test('a zone at 0 % gets nothing, even from its own callers, until nothing else matches', async () => {
  await withNode((node) => {
    const [, other] = offer(node, '2.0.0 a', '1.0.0 b')
    shiftZone(node, 'a', 0)
    expect(shares(node, 'zone', { zone: 'a' })).toEqual({ b: 100 })
    expect(reasons(node)).toEqual(['shift', 'returned'])
    expect(node.registry.lookup('Billing', '2.0.0').ok).toBe(true)
    other?.unregister()
    expect(shares(node, 'zone')).toEqual({ a: 100 })
  })
})

test('several shifts: the newer of one target counts, versions add up, and zones come first', async () => {
  await withNode((node) => {
    offer(node, '1.0.0 a', '2.0.0 a', '3.0.0 a', '1.0.0 b')
    shiftVersion(node, '3.0.0', 100)
    expect(shares(node, 'version')).toEqual({ '3.0.0': 100 })
    expect(reasons(node)).toEqual(['returned', 'shift', 'shift', 'shift'])
    shiftVersion(node, '3.0.0', 10)
    shiftVersion(node, '2.0.0', 20)
    expect(shares(node, 'version')).toEqual({ '1.0.0': 70, '2.0.0': 20, '3.0.0': 10 })
    shiftZone(node, 'b', 50)
    expect(shares(node, 'address')).toEqual({ 'host:1': 35, 'host:2': 10, 'host:3': 5, 'host:4': 50 })
    shiftZone(node, 'a', 75)
    expect(shares(node, 'zone')).toEqual({ a: 60, b: 40 })
  })
})

test('a canary whose calls fail loses its share, and a retry goes elsewhere', async () => {
  await withNode((node) => {
    const [canary] = offer(node, '2.0.0', '1.0.0')
    shiftVersion(node, '2.0.0', 90)
    const tried = canary === undefined ? [] : [canary.instance]
    expect(node.registry.acquire('Billing', undefined, undefined, tried).service?.version).toBe('1.0.0')
    for (let call = 0; call < 5; call++) node.registry.acquire('Billing', '2.0.0').report('error')
    expect(shares(node, 'version')).toEqual({ '1.0.0': 100 })
    expect(reasons(node)).toEqual(['outlier', 'returned'])
  })
})

test('stale instances keep their shares', async () => {
  await withNode((node) => {
    const handles = offer(node, '2.0.0', '1.0.0')
    shiftVersion(node, '2.0.0', 10)
    for (const handle of handles) handle.setState('unready')
    expect(shares(node, 'version', { stale: 'keep-last' })).toEqual({ '1.0.0': 90, '2.0.0': 10 })
  })
})

test('Traefik and Envoy get the shares as weights', async () => {
  await withNode((node) => {
    offer(node, '2.0.0 a', '1.0.0 a', '1.0.0 a', '1.0.0 b')
    shiftVersion(node, '2.0.0', 20)
    shiftZone(node, 'b', 0)
    const servers = serversOf(node.registry.lookupAll('Billing'), () => true)
    expect(servers.map(({ endpoint, weight }) => [endpoint.port, weight])).toEqual([
      [1, 500],
      [2, 1_000],
      [3, 1_000],
    ])
  })
})

test('a version of weight 0 gets its share, in lookups, calls and other tools', async () => {
  await withNode((node) => {
    const [canary, , standby] = offer(node, '2.0.0', '1.0.0', '1.0.0')
    for (const each of [canary, standby]) each.update({ weight: 0 })
    shiftVersion(node, '2.0.0', 20)
    const servers = serversOf(node.registry.lookupAll('Billing'), () => true)
    expect(servers.map(({ endpoint, weight }) => [endpoint.port, weight])).toEqual([
      [1, 250],
      [2, 1_000],
    ])
    expect(shares(node, 'address')).toEqual({ 'host:1': 20, 'host:2': 80 })
    expect(percentages(() => node.registry.acquire('Billing').result, 'address')).toEqual({
      'host:1': 20,
      'host:2': 80,
    })
    expect(reasons(node)).toEqual(['returned', 'returned', 'weight'])
  })
})

test('within a shifted version, an instance of weight 0 gets calls only if no other has a weight', async () => {
  await withNode((node) => {
    const [idle] = offer(node, '2.0.0', '2.0.0', '1.0.0')
    idle.update({ weight: 0 })
    shiftVersion(node, '2.0.0', 20)
    expect(shares(node, 'address')).toEqual({ 'host:2': 20, 'host:3': 80 })
    const servers = serversOf(node.registry.lookupAll('Billing'), () => true)
    expect(servers.map(({ endpoint }) => endpoint.port)).toEqual([2, 3])
  })
})

test('a shift of a zone gives no calls to instances of weight 0', async () => {
  await withNode((node) => {
    const [idle] = offer(node, '1.0.0 a', '1.0.0 b')
    idle.update({ weight: 0 })
    shiftZone(node, 'a', 20)
    expect(shares(node, 'zone')).toEqual({ b: 100 })
  })
})

test('the calls that a flaky instance loses stay in its part of the lever', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, {
      net,
      names: ['admin'],
      administrators: ADMINISTRATORS,
      safeRollouts: true,
    })
    offer(node, '1.1.0', '1.0.0', '1.0.0')
    shiftVersion(node, '1.1.0', 20)
    let flakyCalls = 0
    for (let done = 0; done < 1_000; done++) {
      const pick = node.registry.acquire('Billing')
      pick.report(pick.service!.address === 'host:2' && ++flakyCalls % 3 === 0 ? 'error' : 'ok')
    }
    const percents = shares(node, 'address')
    expect(percents['host:2'] ?? 0).toBeLessThanOrEqual(2)
    expect(percents['host:1']).toBe(20)
  })
})
