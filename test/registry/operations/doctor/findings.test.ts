import { expect, test, vi } from 'vitest'
import { createRegistry, createTracker, Monitor, type FindingCode } from '../../../../src/index.ts'
import { cluster, simulate, type ClusterOptions, type SimNode } from '../../../../src/testing/index.ts'
import { examine, expectOnly, summariesOf } from './examined.ts'
import { internalsOf } from '../../../../src/tracker/internals.ts'

type Four = readonly [SimNode, SimNode, SimNode, SimNode]

/** Runs a scenario on four nodes. Each offers Billing, and all agree. */
const scenario = (run: (nodes: Four) => Promise<void>, options: Omit<ClusterOptions, 'net'> = {}) =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(4, { net, ...options })
    for (const { registry } of nodes) registry.register({ name: 'Billing', version: '1.0.0' })
    await net.run(5_000)
    await run(nodes as unknown as Four)
  })

const only = async (node: SimNode, code: FindingCode) => expectOnly(await examine(node), code)

test('heads-differ: a node refuses the writes of an owner', () =>
  scenario(
    async ([a, b, c]) => {
      const monitor = new Monitor()
      for (let at = 0; at < 10; at++) b.tracker.track(monitor, '$service', `key-${at}`, 'x'.repeat(10_000))
      const finding = await only(a, 'heads-differ')
      expect(finding).toMatchObject({ severity: 'critical', nodes: [b.id, c.id] })
      expect(finding.evidence).toEqual(['b is at version 12', expect.stringMatching(/^c has version 2/)])
      monitor.close()
    },
    { each: (at) => (at === 2 ? { maxReplicaBytes: 200_000 } : {}) },
  ))

test('zones-disagree: one zone refuses an instance', () =>
  scenario(
    async ([a, b, c, d]) => {
      for (const { registry } of [c, d]) registry.reload({ authorize: (node) => node.id !== b.id })
      const finding = await only(a, 'zones-disagree')
      expect(finding).toMatchObject({ severity: 'warning', service: 'Billing' })
      expect(finding.evidence).toEqual(['4 ready for a, b (zone east)', '3 ready for c, d (zone west)'])
    },
    { each: (at) => ({ zone: at < 2 ? 'east' : 'west' }) },
  ))

test('zones-disagree names a lever that only one node has', () =>
  scenario(async ([a, b, c]) => {
    const { id } = c.registry.levers.pull({
      kind: 'out-of-service',
      node: b.id,
      scope: 'node',
      reason: 'test',
      forMs: 600_000,
    })
    expect((await only(a, 'zones-disagree')).evidence.at(-1)).toBe(
      `only c has the lever ${id}: everything on ${b.id} is out of service`,
    )
  }))

test('zones-disagree is critical if a node lacks the whole service', () =>
  scenario(async ([a, b, c]) => {
    c.registry.reload({ authorize: (_, { name }) => name !== 'Mail' })
    b.registry.register({ name: 'Mail', version: '1.0.0' })
    await a.net.run(3_000)
    expect(await only(a, 'zones-disagree')).toMatchObject({ severity: 'critical', nodes: [c.id] })
  }))

test('a process with only a tracker does not disagree about services', () =>
  scenario(async ([a]) => {
    const { net } = a
    const clock = net.clock.node()
    const transport = net.transport({ clock, id: 'tracker', join: [a.address] })
    const tracker = await createTracker({ transport, clock, random: net.random.fork('tracker') })
    await net.run(5_000)
    const examination = await examine(a)
    expect([examination.views.length, summariesOf(examination)]).toEqual([5, []])
    await net.settle(tracker.close())
  }))

test('one-way-link: the packets from one node to another are lost', () =>
  scenario(async ([a, b, c]) => {
    a.net.oneWay(b, c)
    await a.net.run(60_000)
    expect((await only(a, 'one-way-link')).nodes.toSorted()).toEqual([b.id, c.id])
  }))

test('one-way-link: a firewall lets connections through in one direction', () =>
  scenario(async ([a, b, c]) => {
    let isBlocked = true
    b.transport.checkAddresses = (node) => Promise.resolve(node !== c.id || !isBlocked)
    expect((await only(a, 'one-way-link')).evidence[0]).toBe(
      'connections from b to c fail, but the other direction works',
    )
    isBlocked = false
    expect(summariesOf(await examine(a))).toEqual([])
  }))

test.each([
  ['periods', { downPeriodMs: 60_000 }, 'downPeriodMs is 60000 on c'],
  ['limits', { maxKeyBytes: 128 }, 'maxKeyBytes is 128 on c'],
  [
    'administrators',
    { administrators: ['a-1'] },
    expect.stringMatching(/^administrators is \w{12} on c$/) as string,
  ],
])('options-conflict: different %s', (_, options, evidence) =>
  scenario(
    async ([a, , c]) => {
      const finding = await only(a, 'options-conflict')
      expect([finding.nodes, finding.evidence[1]]).toEqual([[c.id], evidence])
    },
    { each: (at) => (at === 2 ? options : {}) },
  ),
)

test('options-conflict: a step of the rotation of a secret was left out', () =>
  scenario(async (nodes) => {
    const [a] = nodes
    const use = (...lists: string[][]): void => {
      for (const [at, { transport }] of nodes.entries())
        Object.assign(transport, { accessFingerprints: () => ({ secrets: lists[at], allow: undefined }) })
    }
    use(['0ld0'], ['0ld0', 'n3w0'], ['0ld0'], ['0ld0', 'n3w0'])
    expect(summariesOf(await examine(a))).toEqual([])
    use(['0ld0'], ['n3w0', '0ld0'], ['0ld0', 'n3w0'], ['0ld0', 'n3w0'])
    const examination = await examine(a)
    expect(expectOnly(examination, 'options-conflict')).toMatchObject({
      severity: 'critical',
      evidence: ['the first secret of b is not in the list of a'],
    })
    expect(examination.views[1]?.options.secrets).toEqual(['secret 2', 'secret 1'])
    expect(JSON.stringify(examination)).not.toMatch(/0ld0|n3w0/)
  }))

test('name-conflict: two nodes have one name', () =>
  scenario(async ([a]) => {
    const { net } = a
    const transport = net.transport({ id: 'twin', join: [a.address] })
    const twin = await createRegistry({ name: 'a', transport, clock: net.clock, random: net.random })
    await net.run(10_000)
    expect((await only(a, 'name-conflict')).nodes).toEqual([a.id, 'twin'])
    await net.settle(twin.close())
  }))

test('address-unreachable: a node advertises an address at which nothing listens', () =>
  scenario(async ([a, , c]) => {
    c.transport.addresses = () => ['/memory/nowhere']
    await a.net.run(5_000)
    expect(await only(a, 'address-unreachable')).toMatchObject({
      nodes: [c.id],
      evidence: ['it advertises /memory/nowhere', 'connections from a, b, d fail'],
    })
  }))

test('clock-offset: names the wrong clock, even that of the asking node', () =>
  scenario(async ([a, b, c]) => {
    b.jumpWall(-60_000)
    c.jumpWall(1_500)
    for (const asking of [a, b]) {
      const { summary, nodes } = await only(asking, 'clock-offset')
      expect([summary, nodes]).toEqual(['The clock of b is 60.0 s behind', [b.id]])
    }
  }))

// One process has one version, so the answer is changed here. The test on real hosts runs another version.
test('library-versions: one node runs another version', () =>
  scenario(async ([a]) => {
    const { views } = internalsOf(a.registry.tracker)
    const survey = views.survey.bind(views)
    vi.spyOn(views, 'survey').mockImplementation(async (timeoutMs) => {
      const real = await survey(timeoutMs)
      return {
        ...real,
        views: real.views.map((view) => (view.name === 'd' ? { ...view, library: '99.0.0' } : view)),
      }
    })
    const finding = await only(a, 'library-versions')
    expect([finding.severity, finding.nodes, finding.evidence[1]]).toEqual(['info', ['d-1'], '99.0.0 on d'])
  }))

test.each([
  ['unready', 'probes-failing', 'its instances: 4 unready'],
  ['draining', 'draining-stuck', 'its instances: 4 draining'],
  [undefined, 'zero-endpoints', 'its instances: none are left'],
] as const)('no-ready-instance: says since when (%s)', (state, runbook, evidence) =>
  scenario(async (nodes) => {
    for (const registration of nodes.flatMap(({ registry }) => registry.registrations())) {
      if (state === undefined) registration.unregister()
      else registration.update({ state })
    }
    await nodes[0].net.run(300_000)
    const finding = await only(nodes[0], 'no-ready-instance')
    expect(finding).toMatchObject({ summary: 'Billing has no ready instance, for 5 min now', runbook })
    expect(finding.evidence[0]).toBe(evidence)
  }),
)

test('node-isolated on a node that is cut off, and no-answer on the other side', () =>
  scenario(async ([a, b]) => {
    a.net.isolate(a)
    await a.net.run(60_000)
    expect((await only(a, 'node-isolated')).evidence).toHaveLength(3)
    const examination = await examine(b)
    expect(expectOnly(examination, 'no-answer').evidence[0]).toMatch(/^a: .*down for 3 nodes; last heard/)
    expect(examination.unanswered).toMatchObject([{ id: a.id, name: 'a', reason: 'unreachable' }])
  }))

test('node-frozen: explains the old services of the node too', () =>
  scenario(async ([a, b, c]) => {
    b.registry.freeze()
    c.registry.registrations()[0]!.unregister()
    await a.net.run(5_000)
    expect((await only(a, 'node-frozen')).nodes).toEqual([b.id])
  }))

test('node-blocked: is found for some time after the stall', () =>
  scenario(async ([a, b]) => {
    b.stall(4_000)
    await a.net.run(10_000)
    expect((await only(a, 'node-blocked')).nodes).toEqual([b.id])
    await a.net.run(100_000)
    expect(summariesOf(await examine(a))).toEqual([])
  }))

test('node-flapping: a node restarts again and again', () =>
  scenario(async ([a, , c]) => {
    for (let count = 0; count < 7; count++) {
      await c.restart()
      await a.net.run(4_000)
    }
    expect((await only(a, 'node-flapping')).nodes).toEqual([c.id])
  }))

test('no-answer: a stopped process costs no more than the timeout', () =>
  scenario(async ([a, b]) => {
    b.stall(20_000)
    const examination = await examine(a, { timeoutMs: 6_000 })
    expect(expectOnly(examination, 'no-answer')).toMatchObject({ severity: 'warning', nodes: [b.id] })
    expect(examination.unanswered[0]?.reason).toBe('timeout')
    expect(examination.tookMs).toBeLessThanOrEqual(6_000)
  }))

test('no-answer: a crashed node is only information, and a node that left is nothing', () =>
  scenario(async ([a, , c, d]) => {
    c.crash()
    await a.net.settle(d.close())
    await a.net.run(5_000)
    expect(await only(a, 'no-answer')).toMatchObject({ severity: 'info', nodes: [c.id] })
  }))

test('the gravest finding comes first, and at most 20 have one code', () =>
  scenario(async ([a, b, c, d]) => {
    d.crash()
    c.jumpWall(60_000)
    for (let at = 0; at < 25; at++)
      b.registry.register({ name: `s${at}`, version: '1.0.0', state: 'unready' })
    await a.net.run(5_000)
    const { findings } = await examine(a)
    const codes = [...Array<string>(20).fill('no-ready-instance'), 'clock-offset', 'no-answer']
    expect(findings.map(({ code }) => code)).toEqual(codes)
    expect(findings[19]?.summary).toContain('and 5 more findings')
  }))
