import { expect, it } from 'vitest'
import { createTracker, type Transport } from '../../src/index.ts'
import { createPubSub } from '../../src/pubsub/index.ts'
import { cluster, simAddress, simulate, type SimNode } from '../../src/testing/index.ts'
import { listen, members, numbers, publishAll, TOPIC } from './members.ts'

const problemsOf = (node: SimNode): string[] => Object.keys(node.tracker.diagnostics().problems)
const isConnected = (a: SimNode, b: SimNode): boolean => a.transport.neighbours().includes(b.id)

it('members of a large cluster connect to each other and keep their seed, and other nodes carry nothing', () =>
  simulate({ seed: 1, realistic: true, record: [] }, async (net) => {
    const nodes = await cluster(40, { net, seeds: 1, formWithinMs: 60_000 })
    await net.run(60_000)
    const carriers = new Set<string>()
    net.tap(({ kind, from, to }) => kind === 'pubsub' && carriers.add(from).add(to))
    const all = nodes.slice(0, 20).map((node) => listen(node))
    for (const [number, each] of all.entries()) publishAll(each, [number])
    await net.settle(Promise.all(all.map(({ pubsub }) => pubsub.whenReady())), 6_000)
    await net.run(120_000)
    for (const { node, seen } of all) {
      expect(new Set(seen)).toEqual(new Set(numbers(20)))
      expect(all.filter((other) => isConnected(node, other.node))).toHaveLength(19)
      expect(problemsOf(node)).toEqual([])
    }
    expect(carriers).toEqual(new Set(all.map(({ node }) => node.address)))
    for (const node of nodes.slice(20)) expect(node.transport.neighbours().length).toBeLessThan(19)
  }))

it.each([
  [0, 1],
  [1, 0],
])('a pair that can connect in only one direction works: %i cannot dial %i', (from, to) =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const pair = ['k', 'l'].map(simAddress)
    net.reject(pair[from]!, pair[to]!)
    const all = (await cluster(12, { net, formWithinMs: 60_000 })).slice(10).map((node) => listen(node))
    await net.settle(Promise.all(all.map(({ pubsub }) => pubsub.whenReady())))
    for (const [number, each] of all.entries()) publishAll(each, [number])
    await net.run(100)
    for (const { seen } of all) expect(new Set(seen)).toEqual(new Set([0, 1]))
    await net.run(60_000)
    for (const { node } of all) expect(problemsOf(node)).not.toContain('ROLLCALL_PUBSUB_UNREACHABLE')
  }),
)

it('a pair that cannot connect is a problem and a finding, until it can', () =>
  simulate({ seed: 1 }, async (net) => {
    net.partition(simAddress('b'), simAddress('c'))
    const [a, b, c] = await members(3, { net })
    const problems: unknown[] = []
    for (const { pubsub } of [a, b, c])
      pubsub.on('problem', ({ where, error }) => problems.push([where, error.code]))
    publishAll(b, [1])
    await net.run(60_000)
    expect(problems.sort()).toEqual([b, c].map(({ node }) => [node.id, 'ROLLCALL_PUBSUB_UNREACHABLE']))
    expect(problemsOf(b.node)).toContain('ROLLCALL_PUBSUB_UNREACHABLE')
    const findings = async () =>
      (await net.settle(a.node.registry.examine())).findings.filter(
        ({ code }) => code === 'pubsub-unreachable',
      )
    expect(await findings()).toMatchObject([{ severity: 'critical', nodes: [b.node.id, c.node.id] }])
    net.heal()
    await net.run(10_000)
    expect(c.seen).toEqual([1])
    expect(await findings()).toEqual([])
  }))

it('members find each other again when a firewall opens after a day', () =>
  simulate({ seed: 1, realistic: true, record: [] }, async (net) => {
    net.partition(simAddress('b'), simAddress('c'))
    const quiet = {
      broadcastPeriodMs: 60_000,
      downPeriodMs: 600_000,
      probePeriodMs: 60_000,
      maxSilentPeriods: 2,
    }
    const [, b, c] = await cluster(3, { net, seeds: 1, formWithinMs: 600_000, ...quiet })
    await net.run(12 * 3_600_000)
    const [sender, receiver] = [listen(b!), listen(c!)]
    await net.run(12 * 3_600_000)
    net.heal()
    publishAll(sender, [1])
    await net.run(40_000)
    expect(receiver.seen).toEqual([1])
  }))

it('a frozen member is no such problem', () =>
  simulate({ seed: 1, realistic: true }, async (net) => {
    const all = await members(3, { net })
    all[2].node.stall(60_000)
    await net.run(120_000)
    for (const { node } of all) expect(problemsOf(node)).not.toContain('ROLLCALL_PUBSUB_UNREACHABLE')
  }))

it('a member that only publishes gets nothing, and two of them need no connection', () =>
  simulate({ seed: 1 }, async (net) => {
    net.partition(simAddress('b'), simAddress('c'))
    const [a, b, c] = await cluster(3, { net })
    const all = [listen(a!), listen(b!, { publishOnly: true }), listen(c!, { publishOnly: true })]
    const toOthers: number[] = []
    net.tap(
      ({ kind, to, payload }) => kind === 'pubsub' && to !== a!.address && toOthers.push(payload!.length),
    )
    for (const each of all) each.pubsub.publish(TOPIC, 'x'.repeat(1_000))
    await net.run(60_000)
    expect(all[0]!.seen).toHaveLength(3)
    expect(Math.max(...toOthers)).toBeLessThan(10)
    expect(problemsOf(b!)).not.toContain('ROLLCALL_PUBSUB_UNREACHABLE')
  }))

it.each([true, false])(
  'a transport of a user needs no further method (carries the channels: %s)',
  (carries) =>
    simulate({ seed: 1 }, async (net) => {
      const start = (id: string) => {
        const inner = net.transport({ id, join: [simAddress('a')] })
        const open: Transport['open'] = (peer, purpose, signal) =>
          carries || purpose !== 'pubsub'
            ? inner.open(peer, purpose, signal)
            : Promise.reject(new Error('no such purpose'))
        const required =
          'start publish flush neighbours addresses learn forget allows sign verify checkAlive hangUp stop'
        const methods = required
          .split(' ')
          .map((name) => [name, (Reflect.get(inner, name) as () => void).bind(inner)])
        const transport = { ...Object.fromEntries(methods), id, open } as Transport
        return createTracker({ transport, clock: net.clock, random: net.random, logger: false })
      }
      const trackers = [await start('a'), await start('b')]
      await net.run(2_000)
      const [a, b] = trackers.map((tracker) => createPubSub(tracker))
      const seen: unknown[] = []
      b!.subscribe(TOPIC, ({ payload }) => seen.push(payload))
      a!.on('problem', ({ error }) => seen.push(error.message)).publish(TOPIC, 1)
      await net.run(20_000)
      expect(seen).toEqual([carries ? 1 : expect.stringContaining('no stream opens (no such purpose)')])
      await net.settle(Promise.all(trackers.map((tracker) => tracker.close())))
    }),
)
