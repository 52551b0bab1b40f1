import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { thisMachine } from '../../../src/base/machine.ts'
import { interfaceAddresses, isLocalHost } from '../../../src/base/this-host.ts'
import type { Json } from '../../../src/core/json.ts'
import { isPlainlyOtherHost } from '../../../src/registry/definition/local-addresses.ts'
import { cluster, simulate, type SimNode } from '../../../src/testing/index.ts'
import { mockInterfaces } from '../../support/interfaces.ts'

const [HERE, THERE, BRIDGE] = ['198.51.100.1', '198.51.100.2', '172.17.0.1'].map(
  (host) => `/ip4/${host}/tcp/7400`,
)
const WEB = { name: 'Web', version: '1.0.0', address: '127.0.0.1:8080' }

const moveTo = ({ transport, address }: SimNode, ...addresses: string[]) =>
  vi.spyOn(transport, 'addresses').mockReturnValue([address, ...addresses])

const withTwoHosts = (body: (caller: SimNode, owner: SimNode) => Promise<void> | void) =>
  simulate({ seed: 1 }, async (net) => {
    const [caller, owner] = await cluster(2, { net })
    moveTo(caller, HERE)
    moveTo(owner, THERE)
    await net.run(10_000)
    owner.registry.register(WEB)
    await net.until('it is known', 5_000, () => caller.registry.services('Web').length > 0)
    await body(caller, owner)
  })

test.each([
  [[THERE], true],
  [['/ip6/2001:db8::2/tcp/7400'], true],
  [['/ip4/127.0.0.1/tcp/7400', '/dns4/web.test/tcp/7400', THERE], true],
  [[HERE], false],
  [[THERE, BRIDGE], true],
  [[HERE, BRIDGE], false],
  [[HERE, THERE, BRIDGE], false],
  [[BRIDGE], false],
  [['/ip4/127.0.0.2/tcp/7400'], false],
  [['/dns4/web.test/tcp/7400'], false],
  [[], false],
])('a node with %j is plainly on another host: %s', (theirs, expected) => {
  mockInterfaces()('docker0 172.17.0.1')
  expect(isPlainlyOtherHost(theirs, [HERE, BRIDGE])).toBe(expected)
})

test.each([
  ['docker0 10.200.0.1', true],
  ['docker0 fd00::1', true],
  ['br-0123456789ab 192.168.16.1', true],
  ['podman0 10.88.0.1', true],
  ['virbr0 192.168.122.1', true],
  ['docker_gwbridge 172.18.0.1', true],
  ['shop 172.18.0.1', false],
  ['eth0 172.17.0.1', false],
  ['eth0 172.20.0.5', false],
  ['eth1 172.30.0.3', false],
  ['eth0 172.31.0.3', false],
  ['eth0 172.16.0.3', false],
  ['br0 192.168.1.7', false],
  ['br-lan 192.168.1.7', false],
])('a node that has only the address of %s in common is on another host: %s', (own, expected) => {
  mockInterfaces()(own)
  const host = own.split(' ')[1]
  const common = `/${host.includes(':') ? 'ip6' : 'ip4'}/${host}/tcp/7400`
  expect(isPlainlyOtherHost([THERE, common], [])).toBe(expected)
})

test('an address of an interface is ours, even if this node does not advertise it', () => {
  const own = interfaceAddresses().filter((host) => !isLocalHost(host))
  expect(own.filter((host) => isPlainlyOtherHost([`/ip6/${host}/tcp/7400`], []))).toEqual([])
})

test('lookups skip a loopback address of another host, and say why', () =>
  withTwoHosts(({ registry }, owner) => {
    expect(registry.lookup('Web')).toMatchObject({ ok: false, error: 'noinstance' })
    expect(registry.lookup('Web', undefined, { stale: 'keep-last' }).ok).toBe(false)
    expect(registry.acquire('Web').service).toBeUndefined()
    expect(registry.lookupAll('Web')).toEqual([])
    expect(registry.explain('Web')).toMatchObject([{ returned: false, reason: 'loopback' }])
    expect(registry.internals.lookups.whyMissed('Web').join()).toMatch(/another host, but has a loopback/)
    expect(owner.registry.lookup('Web').ok).toBe(true)
  }))

test('other addresses of that host, own ones and those of a lever are used', () =>
  withTwoHosts(async ({ registry, net }, owner) => {
    owner.registry.register({ ...WEB, address: '198.51.100.2:8080' })
    owner.registry.register({ ...WEB, address: undefined })
    registry.register({ ...WEB, address: '127.0.0.1:1' })
    const lever = { kind: 'add-instance', service: 'Web', version: '1.0.0', address: '127.0.0.1:2' } as const
    registry.levers.pull({ ...lever, scope: 'node', reason: 'test', forMs: 60_000 })
    await net.run(5_000)
    expect(new Set(registry.lookupAll('Web').map(({ address }) => address))).toEqual(
      new Set(['198.51.100.2:8080', undefined, '127.0.0.1:1', '127.0.0.1:2']),
    )
  }))

test.each(['caller', 'owner'])('watches, waitFor and why follow when the %s gets another address', (who) =>
  withTwoHosts(async (caller, owner) => {
    const { registry, net } = caller
    const sizes: number[] = []
    registry.watch('Web').subscribe(({ instances }) => sizes.push(instances.length))
    const found = registry.waitFor('Web', undefined, { timeoutMs: 20_000 })
    const reasonAt = (at: number) => registry.why('Web', undefined, { at }).explanations[0]?.reason
    const apart = net.clock.wallNow()
    await net.run(1_000)

    const moved = moveTo(who === 'caller' ? caller : owner, HERE, THERE)
    expect(await net.settle(found)).toMatchObject(WEB)
    const together = net.clock.wallNow()
    await net.run(1_000)
    expect([reasonAt(apart), reasonAt(together)]).toEqual(['loopback', 'returned'])

    moved.mockReturnValue([BRIDGE.replace('172.17.0', '203.0.113')])
    await net.until('it is skipped again', 20_000, () => sizes.length === 3)
    expect(sizes).toEqual([0, 1, 0])
    expect([reasonAt(together), reasonAt(net.clock.wallNow())]).toEqual(['returned', 'loopback'])
  }),
)

test('an instance of the same host appears once its interface has a carrier, also a second time', () => {
  const setInterfaces = mockInterfaces()
  return withTwoHosts(async ({ registry, net }, owner) => {
    for (const port of [7401, 7402]) {
      await net.run(10_000)
      expect(registry.lookup('Web').ok).toBe(false)
      const found = registry.waitFor('Web', undefined, { timeoutMs: 4_000 })
      setInterfaces('198.51.100.2')
      expect(await net.settle(found)).toMatchObject(WEB)
      // A node is judged again when it tells its addresses.
      setInterfaces()
      moveTo(owner, THERE.replace('7400', String(port)))
    }
  })
})

test('a container that starts here does not show the instances of another host with Docker', () => {
  const setInterfaces = mockInterfaces()
  return withTwoHosts(async ({ registry, net }, owner) => {
    moveTo(owner, THERE, BRIDGE)
    await net.run(10_000)
    setInterfaces('docker0 172.17.0.1')
    await net.run(10_000)
    expect(registry.lookup('Web').ok).toBe(false)
  })
})

test('a carrier that comes during a freeze counts after it', () => {
  const setInterfaces = mockInterfaces()
  return withTwoHosts(async ({ registry, net }) => {
    registry.freeze()
    setInterfaces('198.51.100.2')
    await net.run(10_000)
    expect(registry.lookup('Web').ok).toBe(false)
    registry.unfreeze()
    expect(registry.lookup('Web').ok).toBe(true)
  })
})

const { kernel = '', namespace = '' } = thisMachine()

describe.runIf(kernel !== '' && namespace !== '')('a container on a bridge', () => {
  const [GATEWAY, CONTAINER] = ['172.17.0.1', '172.17.0.2']
  const onBridge = (containerBridge: Json) => ({
    name: 'Api',
    version: '1.0.0',
    address: `http://${CONTAINER}:80`,
    metadata: { containerBridge },
  })
  const SIBLING = { kernel, namespace: 'other', gateway: GATEWAY }

  test.each<[string, boolean, Json, string[]]>([
    ['on its host', true, { kernel, namespace, gateway: GATEWAY }, [GATEWAY]],
    ['on its host, with the registrar in a container', true, { kernel, namespace: 'other' }, [GATEWAY]],
    ['in another container of its machine', true, SIBLING, ['172.17.0.3']],
    ['in a container on another bridge of its machine', true, SIBLING, ['172.18.0.3']],
    ['in the container itself', true, SIBLING, [CONTAINER]],
    ['anywhere, if its machine is not known', true, { gateway: GATEWAY }, [GATEWAY]],
    ['anywhere, if the field is a text', true, 'docker0', []],
    ['on another machine', false, { kernel: 'other', namespace, gateway: GATEWAY }, []],
    ['in a container of another machine', false, { kernel: 'other', namespace: 'other' }, ['172.17.0.3']],
    ['on a host that shares the kernel, and has such a bridge too', false, SIBLING, [GATEWAY]],
    ['on a host that shares the kernel, and answers at that address', false, SIBLING, [`lo ${CONTAINER}`]],
  ])('is found by a caller %s: %s', (_, isFound, bridge, interfaces) => {
    mockInterfaces()(...interfaces)
    return withTwoHosts(async ({ registry, net }, owner) => {
      owner.registry.register(onBridge(bridge))
      await net.run(5_000)
      expect(registry.lookup('Api').ok).toBe(isFound)
      expect(registry.explain('Api')).toMatchObject([{ reason: isFound ? 'returned' : 'bridge' }])
      if (!isFound)
        expect(registry.internals.lookups.whyMissed('Api').join()).toMatch(
          /another machine.*rollcall\.routed/,
        )
    })
  })

  test('is found by a caller that cannot tell its own kernel', () => {
    Object.assign(thisMachine(), { kernel: undefined })
    onTestFinished(() => void Object.assign(thisMachine(), { kernel }))
    return withTwoHosts(async ({ registry, net }, owner) => {
      owner.registry.register(onBridge({ kernel }))
      await net.run(5_000)
      expect(registry.lookup('Api').ok).toBe(true)
    })
  })

  test('of another machine still owns its keys, so that they go to no second instance', () =>
    withTwoHosts(async ({ registry, net }, owner) => {
      owner.registry.register(onBridge({ kernel: 'other' }))
      registry.register({ name: 'Api', version: '1.0.0', address: '198.51.100.1:80' })
      await net.run(5_000)
      const results = Array.from({ length: 50 }, (_, key) =>
        registry.lookup('Api', undefined, { balance: 'owner', key: String(key) }),
      )
      expect(new Set(results.map((result) => result.ok && result.service.address))).toEqual(
        new Set([false, '198.51.100.1:80']),
      )
    }))

  test('leaves a watch when the host of the caller gets such a bridge too', () => {
    const setInterfaces = mockInterfaces()
    return withTwoHosts(async ({ registry, net }, owner) => {
      owner.registry.register(onBridge(SIBLING))
      await net.run(10_000)
      const sizes: number[] = []
      registry.watch('Api').subscribe(({ instances }) => sizes.push(instances.length))
      await net.run(100)
      setInterfaces(GATEWAY)
      await net.run(4_000)
      expect([sizes, registry.lookup('Api').ok]).toEqual([[1, 0], false])
    })
  })
})
