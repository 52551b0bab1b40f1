import { expect, test, vi } from 'vitest'
import { interfaceAddresses, isLocalHost } from '../../../src/base/this-host.ts'
import { isPlainlyOtherHost } from '../../../src/registry/definition/local-addresses.ts'
import { cluster, simulate, type SimNode } from '../../../src/testing/index.ts'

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
  [[THERE, BRIDGE], false],
  [['/ip4/127.0.0.2/tcp/7400'], false],
  [['/dns4/web.test/tcp/7400'], false],
  [[], false],
])('a node with %j is plainly on another host: %s', (theirs, expected) => {
  expect(isPlainlyOtherHost(theirs, [HERE, BRIDGE])).toBe(expected)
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
    expect(registry.whyMissed('Web').join()).toMatch(/another host, but has a loopback/)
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
