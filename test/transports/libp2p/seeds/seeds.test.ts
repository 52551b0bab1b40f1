import { describe, expect, test } from 'vitest'
import type { JoinFunction } from '../../../../src/transports/libp2p/index.ts'
import { DROPPED, NO_ROUTE, SeedNetwork, SELF, SLOW, TWIN } from './seed-network.ts'

const MINUTE = 60_000

function expectNoComplaint({ mesh, problems }: SeedNetwork): void {
  expect(problems).toEqual([])
  expect(mesh.dials()).toEqual([])
}

describe.each(['seeds:7400', 'dns:seeds:7400', '/dns/seeds/tcp/7400'])('the name in %s', (join) => {
  test('means all its addresses, also when this node has one of them', async () => {
    const net = new SeedNetwork({ join })
    net.names.set('seeds', ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'])
    net.nodes.set('10.0.0.2:7400', 'b').set('10.0.0.3:7400', 'c')
    await net.run(100)
    expect(net.neighbours).toEqual(new Set(['b', 'c']))
    await net.run(5 * MINUTE)
    expect(net.dials).not.toContain('10.0.0.1:7400')
    expectNoComplaint(net)
  })

  test('leads to a node that it gets later, although this node has a neighbour', async () => {
    const net = new SeedNetwork({ join })
    net.names.set('seeds', ['10.0.0.2'])
    net.nodes.set('10.0.0.2:7400', 'b').set('10.0.0.3:7400', 'c')
    await net.run(MINUTE)
    net.names.set('seeds', ['10.0.0.2', '10.0.0.3'])
    await net.run(31_000)
    expect(net.neighbours).toEqual(new Set(['b', 'c']))
    expect(net.mesh.seeds.has('/ip4/10.0.0.3/tcp/7400')).toBe(true)
  })

  test('is reported once if none of its other nodes answers', async () => {
    const net = new SeedNetwork({ join })
    net.names.set('seeds', ['10.0.0.1', '10.0.0.2', '10.0.0.3'])
    await net.run(5 * MINUTE)
    expect(net.problems).toEqual([expect.stringContaining(`ROLLCALL_PEER_UNREACHABLE ${join}:`)])
    expect(net.mesh.dials()).toMatchObject([{ where: join }])
  })
})

describe('a name with addresses of both IP versions', () => {
  test('gets one connection to its node', async () => {
    const net = new SeedNetwork({ join: 'b:7400' })
    net.names.set('b', ['fd00::2', '10.0.0.2'])
    net.nodes.set('10.0.0.2:7400', 'b').set('fd00::2:7400', 'b')
    await net.run(10_000)
    expect(net.dials).toHaveLength(1)
  })

  test('leads to its node in the first attempt, although one version is blocked', async () => {
    const net = new SeedNetwork({ join: 'b:7400', dialTimeoutMs: 1_000 })
    net.names.set('b', ['fd00::2', '10.0.0.2'])
    net.nodes.set('10.0.0.2:7400', 'b').set('fd00::2:7400', DROPPED)
    await net.run(1_100)
    expect(net.neighbours).toEqual(new Set(['b']))
    expectNoComplaint(net)
  })

  test('is no failure if it is this host, which listens on one version', async () => {
    const net = new SeedNetwork({ join: 'me:7400' })
    net.names.set('me', ['fd00::1', '10.0.0.1'])
    await net.run(MINUTE)
    expectNoComplaint(net)
    expect(net.mesh.seeds.states()).toEqual([
      { where: 'me:7400', found: 'self', isOwn: false, lastFailure: 'it leads only to this node' },
    ])
  })
})

describe('a range of ports', () => {
  test('with only this node in it is no failure, and leads to a later worker', async () => {
    const join = '10.0.0.1:7400-7407'
    const net = new SeedNetwork({ join })
    await net.run(5 * MINUTE)
    expectNoComplaint(net)
    expect(net.mesh.seeds.states()).toEqual([
      { where: join, found: 'self', isOwn: true, lastFailure: undefined },
    ])
    net.nodes.set('10.0.0.1:7407', 'b')
    await net.run(31_000)
    expect(net.neighbours).toEqual(new Set(['b']))
    expectNoComplaint(net)
  })

  test('is searched from its first port, and costs one dial per back-off afterwards', async () => {
    const net = new SeedNetwork({ join: '10.0.0.2:7400-7599' })
    net.nodes.set('10.0.0.2:7400', 'b')
    await net.run(1_000)
    expect(net.dials).toEqual([7400, 7401, 7402, 7403].map((port) => `10.0.0.2:${port}`))
    await net.run(5 * MINUTE)
    expect(net.dials.length).toBeLessThanOrEqual(4 + (5 * MINUTE) / 15_000)
    expectNoComplaint(net)
  })

  test.each([
    [7401, 7415, 'nobody'],
    [7415, 7415, 'nobody'],
    [7409, 7415, 'a known node'],
    [7409, 7415, 'a firewall'],
    [7555, 7599, 'nobody'],
  ])(
    'leads a node with a neighbour to port %d of 7400-%d in one back-off, beside %s',
    async (port, last, other) => {
      const net = new SeedNetwork({ join: ['10.0.0.3:7400', `10.0.0.2:7400-${last}`] })
      net.nodes.set('10.0.0.3:7400', 'b')
      if (other === 'a known node') net.nodes.set('10.0.0.2:7400', 'c')
      if (other === 'a firewall')
        for (let each = 7400; each <= last; each++) net.nodes.set(`10.0.0.2:${each}`, DROPPED)
      await net.run(5 * MINUTE)
      net.nodes.set(`10.0.0.2:${port}`, 'worker')
      await net.run(36_000)
      expect(net.neighbours).toContain('worker')
    },
  )

  test('leads to a node behind ports that drop all packets', async () => {
    const net = new SeedNetwork({ join: '10.0.0.2:7400-7411' })
    for (let port = 7400; port < 7411; port++) net.nodes.set(`10.0.0.2:${port}`, DROPPED)
    net.nodes.set('10.0.0.2:7411', 'b')
    await net.run(60 * MINUTE)
    expect(net.neighbours).toEqual(new Set(['b']))
  })

  test('of a host without a node is one failure', async () => {
    const net = new SeedNetwork({ join: ['10.0.0.1:7400-7407', '10.0.0.2:7400-7407'] })
    await net.run(5 * MINUTE)
    expect(net.problems).toEqual([expect.stringContaining('UNREACHABLE 10.0.0.2:7400-7407:')])
    expect(net.mesh.dials()).toMatchObject([{ where: '10.0.0.2:7400-7407' }])
  })
})

describe.each(['10.0.0.9:7400', 'balancer:7400'])('a load balancer at %s', (join) => {
  /** The balancer leads to `pick()`. This node has joined `b` through it. */
  async function joined(pick: () => string, advertise: readonly string[] = []): Promise<SeedNetwork> {
    const net = new SeedNetwork({ join, advertise })
    net.names.set('balancer', ['10.0.0.9'])
    net.homes.set('b', advertise.length > 0 ? '/ip4/10.0.0.9/tcp/7400' : '/ip4/10.0.0.2/tcp/7400')
    net.nodes.set('10.0.0.9:7400', 'b')
    await net.run(1_000)
    expect(net.neighbours).toEqual(new Set(['b']))
    net.nodes.set('10.0.0.9:7400', pick)
    return net
  }

  test.each([[[]], [['10.0.0.9:7400']]])(
    'leads to another group even after an hour, and is dialled rarely until then (advertise: %j)',
    async (advertise) => {
      let [turn, backends] = [0, ['b', SELF]]
      const net = await joined(() => backends[turn++ % backends.length]!, advertise)
      await net.run(60 * MINUTE)
      // Two nodes share the visits, and each pause is at least two back-offs in the end.
      expect(net.dials.length).toBeLessThanOrEqual(4 + (60 * MINUTE) / (2 * 2 * 30_000))
      backends = ['b', SELF, 'c']
      await net.run(3 * 2 * 4 * 30_000 + 1_000)
      expect(net.neighbours).toEqual(new Set(['b', 'c']))
      expectNoComplaint(net)
    },
  )

  test.each([
    [false, 1],
    [true, 10],
  ])(
    'does not connect all nodes of a large cluster (every dial connects: %s)',
    async (connectsAlways, most) => {
      let turn = 0
      const net = await joined(() => `n${turn++ % 100}`)
      net.connectsAlways = connectsAlways
      for (let n = 0; n < 100; n++) net.book.learn(`n${n}`, [`/ip4/10.0.1.${n}/tcp/7400`])
      await net.run(6 * 60 * MINUTE)
      expect(turn).toBeGreaterThan(3)
      expect(net.neighbours.size).toBeLessThanOrEqual(most)
    },
  )

  test('that leads to this node at first is dialled until it leads to another one', async () => {
    const net = new SeedNetwork({ join })
    net.names.set('balancer', ['10.0.0.9'])
    net.nodes.set('10.0.0.9:7400', SELF)
    await net.run(MINUTE)
    expect(net.mesh.seeds.states()).toMatchObject([
      { isOwn: false, lastFailure: 'it leads only to this node' },
    ])
    net.nodes.set('10.0.0.9:7400', 'b')
    await net.run(31_000)
    expect(net.neighbours).toEqual(new Set(['b']))
    expectNoComplaint(net)
  })
})

test('a short maxBackoffMs does not keep the visits of a load balancer frequent', async () => {
  const net = new SeedNetwork({ join: '10.0.0.9:7400', maxBackoffMs: 500 })
  net.homes.set('b', '/ip4/10.0.0.2/tcp/7400')
  net.nodes.set('10.0.0.9:7400', 'b')
  await net.run(10_000)
  expect(net.dials.length).toBeGreaterThan(2)
  await net.run(10 * MINUTE)
  expect(net.dials.length).toBeLessThan(10 + (10 * MINUTE) / 40_000)
})

test('a seed at the own address of its node is dialled once', async () => {
  const net = new SeedNetwork({ join: ['10.0.0.2:7400', 'c:7400'] })
  net.names.set('c', ['10.0.0.3'])
  net.nodes.set('10.0.0.2:7400', 'b').set('10.0.0.3:7400', 'c')
  await net.run(60 * MINUTE)
  expect(net.dials).toHaveLength(2)
})

describe('a seed that may be this node', () => {
  test('is reported if another process answers with its id', async () => {
    const net = new SeedNetwork({ join: '10.0.0.2:7400' })
    net.nodes.set('10.0.0.2:7400', TWIN)
    await net.run(5 * MINUTE)
    expect(net.problems).toEqual([
      expect.stringMatching(/^ROLLCALL_IDENTITY_CONFLICT 10.0.0.2:7400: .*identityFile/),
    ])
    expect(net.mesh.dials()).toMatchObject([
      { lastFailure: 'another process answers with the id of this node' },
    ])
  })

  test('is no failure if this node advertises it, and cannot reach it through its NAT', async () => {
    const net = new SeedNetwork({ join: '10.0.0.9:7400', advertise: '10.0.0.9:7400' })
    await net.run(MINUTE)
    expectNoComplaint(net)
  })
})

describe('a function', () => {
  test('is called again, and may return names and ranges', async () => {
    let found = ['10.0.0.2:7400']
    const net = new SeedNetwork({ join: () => Promise.resolve(found) })
    net.names.set('c', ['10.0.0.3'])
    net.nodes.set('10.0.0.2:7400', 'b').set('10.0.0.3:7400', 'c')
    await net.run(100)
    expect(net.neighbours).toEqual(new Set(['b']))
    found = ['c:7400-7401']
    await net.run(61_000)
    expect(net.neighbours).toEqual(new Set(['b', 'c']))
    expect(net.mesh.seeds.has('/ip4/10.0.0.2/tcp/7400')).toBe(false)
  })

  test.each<[string, () => unknown, string]>([
    ['throws', () => JSON.parse('{') as unknown, 'failed: '],
    ['rejects', () => Promise.reject(new Error('no\naccess')), 'failed: no access'],
    ['hangs', () => new Promise(() => undefined), 'did not answer within 5000 ms'],
    ['returns nothing', () => undefined, 'must return strings'],
    ['returns records', () => [{ name: 'b', port: 7400 }], 'must return strings'],
    ['returns a wrong address', () => ['b'], "has no port: write 'b:7400'"],
  ])('that %s is reported once, and called again', async (_, faulty, message) => {
    let find = faulty
    const net = new SeedNetwork({ join: ['10.0.0.1:7400', (() => find()) as JoinFunction] })
    net.nodes.set('10.0.0.2:7400', 'b')
    await net.run(5 * MINUTE)
    expect(net.problems).toEqual([expect.stringContaining('ROLLCALL_JOIN_FAILED join[1]():')])
    expect(net.problems[0]).toContain(message)
    expect(net.mesh.dials()).toMatchObject([{ where: 'join[1]()' }])
    find = () => '10.0.0.2:7400'
    await net.run(MINUTE)
    expect(net.neighbours).toEqual(new Set(['b']))
    expect(net.mesh.dials()).toEqual([])
  })

  test('that returns one wrong address still leads to the others', async () => {
    const net = new SeedNetwork({ join: () => ['b', '10.0.0.2:7400'] })
    net.nodes.set('10.0.0.2:7400', 'b')
    await net.run(5 * MINUTE)
    expect(net.neighbours).toEqual(new Set(['b']))
    expect(net.problems).toHaveLength(1)
  })

  test('that returns no address is listed as failing', async () => {
    const net = new SeedNetwork({ join: () => [] })
    await net.run(1_000)
    expect(net.mesh.dials()).toMatchObject([
      { where: 'join()', lastFailure: 'the function returned no address' },
    ])
  })

  test('is told when the node stops, and is not called afterwards', async () => {
    const signals: AbortSignal[] = []
    const net = new SeedNetwork({ join: ({ signal }) => new Promise(() => signals.push(signal)) })
    await net.run(100)
    net.mesh.stop()
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
    await net.run(MINUTE)
    expect(signals).toHaveLength(1)
    expect(net.problems).toEqual([])
  })
})

describe('a seed that may be dialled again before its back-off ends', () => {
  /** Asks twice, because an attempt may just have ended. */
  async function closedSeeds(net: SeedNetwork) {
    await net.run(10_000)
    const earlier = net.mesh.seeds.closed()
    await net.run(100)
    return [...new Set([...earlier, ...net.mesh.seeds.closed()])]
  }

  test.each([
    [undefined, undefined, true],
    [undefined, NO_ROUTE, true],
    [undefined, DROPPED, true],
    [DROPPED, NO_ROUTE, true],
    [undefined, SLOW, false],
    [undefined, 'b', false],
  ])('a name that leads to %s and %s: %s', async (first, second, isClosed) => {
    const net = new SeedNetwork({ join: 'seeds:7400' })
    net.names.set('seeds', ['10.0.0.2', 'fd00::2'])
    net.nodes.set('10.0.0.2:7400', () => first).set('fd00::2:7400', () => second)
    expect(await closedSeeds(net)).toHaveLength(isClosed ? 1 : 0)
  })

  test('a name that has no address yet, but no function', async () => {
    const net = new SeedNetwork({ join: ['seeds:7400', () => ['10.0.0.2:7400']] })
    expect(await closedSeeds(net)).toMatchObject([{ address: { text: 'seeds:7400' } }])
  })

  test('with a neighbour, only for a minute after the start, or after it was lost', async () => {
    const net = new SeedNetwork({ join: ['10.0.0.2:7400', 'provider:7400', '10.0.0.4:7400'] })
    const closed = async () => (await closedSeeds(net)).map(({ address }) => address.text)
    net.nodes.set('10.0.0.2:7400', 'b').set('10.0.0.3:7400', 'c')
    net.names.set('provider', ['10.0.0.3'])
    await net.run(45_000)
    expect(await closed()).toEqual(['10.0.0.4:7400'])
    expect(await closed()).toEqual([])
    await net.run(10 * MINUTE)
    net.names.set('provider', ['10.0.0.5'])
    await net.run(31_000)
    expect(await closed()).toEqual(['provider:7400'])
    await net.run(MINUTE)
    expect(await closed()).toEqual([])
    net.neighbours.clear()
    expect(await closed()).toEqual(['provider:7400', '10.0.0.4:7400'])
  })

  test('for as long as no other seed answers, although the node has a neighbour', async () => {
    const net = new SeedNetwork({ join: '10.0.0.2:7400' })
    net.neighbours.add('c')
    await net.run(10 * MINUTE)
    expect(await closedSeeds(net)).toHaveLength(1)
  })

  test.each([
    [1, 115, 120],
    [32, 115, 120],
    [256, 12, 25],
  ])('a range of %i closed ports gets %i to %i attempts in two minutes', async (ports, least, most) => {
    const net = new SeedNetwork({ join: `10.0.0.2:7400-${7399 + ports}` })
    await net.run(MINUTE)
    const [seed] = net.mesh.seeds.all
    const before = seed.attempts
    for (let second = 0; second < 120; second++) {
      net.mesh.scheduler.retry(net.mesh.seeds.closed())
      await net.run(1_000)
    }
    expect(seed.attempts - before).toBeGreaterThanOrEqual(least)
    expect(seed.attempts - before).toBeLessThanOrEqual(most)
  })
})
