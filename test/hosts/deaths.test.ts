import { expect, test } from 'vitest'
import { wait, print } from '../processes/cluster.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { runTimeMs } from '../processes/run-time.ts'
import { DOWN_MS, HEALED_MS, PERIOD_MS, SLACK_MS, type Host } from './host.ts'
import { useHosts } from './hosts.ts'
import { expectNobodyDown, expectOffered, expectSame, expectConnected, write } from './expectations.ts'
import { describeFaults } from './suite.ts'

/** An idle machine takes 100 ms, but tests also run on busy ones. */
const GONE_MS = 1_500

/** Purges are left out: on a busy machine, a restart or a wait may take longer than `permdownPeriodMs`. */
const kinds = (observer: Host, of: Host | string): string[] =>
  observer
    .eventsOf(of)
    .map(({ kind }) => kind)
    .filter((kind) => kind !== 'node_purged')

describeFaults('deaths', () => {
  const { cluster, prepare, start, partition, heal, kill, freeze, thaw, settledMs, pathTo } = useHosts()

  test('a killed node goes down at once, and comes up again with the same identity', async () => {
    const all = await cluster()
    const e = all[4]
    const others = all.slice(0, 4)
    const { id, incarnation } = e
    const prepared = await prepare(e)
    const elapsedMs = startStopwatch()
    await kill(e)
    const [goneMs] = await Promise.all([
      Promise.all(others.map((other) => other.waitFor('service_down', id))).then(elapsedMs),
      start(e, {}, prepared),
    ])
    expect(goneMs).toBeLessThan(GONE_MS)
    expect(e.id).toBe(id)
    expect(e.incarnation).toBeGreaterThan(incarnation)
    await expectSame(all, all, HEALED_MS)
    for (const other of others) {
      const down = await other.waitFor('service_down', id)
      expect(['refused', 'replaced']).toContain(down.reason)
      expect(kinds(other, id)).toEqual(['service_down', 'node_down', 'node_up', 'service_up'])
      expect(other.eventsOf(id, ['node_down', 'node_up']).map((each) => each.incarnation)).toEqual([
        incarnation,
        e.incarnation,
      ])
    }
    await expectConnected(all, HEALED_MS)
  })

  test('when a node restarts before others notice its death, the old one goes down before the new one is up', async () => {
    const all = await cluster()
    const e = all[4]
    const others = all.slice(0, 4)
    const { id, incarnation } = e
    const prepared = await prepare(e)
    await partition([e], others)
    await kill(e)
    await start(e, {}, prepared)
    await heal()
    await expectSame(all, all, HEALED_MS)
    for (const other of others) {
      expect(kinds(other, id)).toEqual(['service_down', 'node_down', 'node_up', 'service_up'])
      expect(other.eventsOf(id, ['node_down', 'node_up']).map((each) => each.incarnation)).toEqual([
        incarnation,
        e.incarnation,
      ])
    }
    await expectConnected(all, HEALED_MS)
  })

  test('a new identity at the same address comes up after the old one went down', async () => {
    const all = await cluster()
    const e = all[4]
    const others = all.slice(0, 4)
    const old = e.id
    const prepared = await prepare(e)
    await kill(e)
    await start(e, { identityFile: pathTo('another-key') }, prepared)
    expect(e.id).not.toBe(old)
    await expectOffered(others, e.name, [e])
    for (const other of others) {
      const events = other.child.events.filter(
        ({ kind, name }) => kind.startsWith('service_') && name === e.name,
      )
      expect(events.map(({ kind, node }) => [kind, node])).toEqual([
        ['service_down', old],
        ['service_up', e.id],
      ])
    }
    await expectConnected(all, HEALED_MS)
  })

  test('an unreachable host goes down after downPeriodMs, and not before', async () => {
    const all = await cluster()
    const e = all[4]
    const others = all.slice(0, 4)
    await partition([e], others)
    const at = await kill(e)
    for (const other of others) {
      const down = await other.waitFor('service_down', e)
      expect(down.reason).toBe('silent')
      expect(down.at - at).toBeGreaterThan(DOWN_MS / 2)
      expect(await runTimeMs(other.child, at, down)).toBeLessThan(DOWN_MS + PERIOD_MS + SLACK_MS)
    }
    await expectSame(others)
    // The dead node must stay down after the heal.
    await heal()
    await wait(DOWN_MS)
    for (const other of others) expect(kinds(other, e)).toEqual(['service_down', 'node_down'])
  })

  test('when all nodes restart within one period, all are soon up again', async () => {
    const all = await cluster()
    const prepared = await Promise.all(all.map((host) => prepare(host)))
    const started: Promise<void>[] = []
    for (const [index, host] of all.entries()) {
      await kill(host)
      // Some keep their identity, and some get a new one.
      const setup = index % 2 === 0 ? {} : { identityFile: pathTo(`next-key-${host.name}`) }
      started.push(start(host, setup, prepared[index]))
      await wait(PERIOD_MS / all.length)
    }
    await Promise.all(started)
    const elapsedMs = startStopwatch()
    await expectSame(all)
    const ms = elapsedMs()
    print('all up again after', [ms])
    expect(ms).toBeLessThan(3 * PERIOD_MS + HEALED_MS + 2 * settledMs())
    await expectConnected(all)
    await wait(DOWN_MS)
    await expectSame(all)
    const ids = all.map(({ id }) => id)
    for (const { child } of all) {
      const nodes = await child.ask('nodes')
      expect(nodes.filter(({ id, status }) => ids.includes(id) && status !== 'up')).toEqual([])
    }
  })

  test('a purged node does not come back through a node that was frozen and still knows it', async () => {
    const all = await cluster()
    const [a, b, c, d, e] = all
    // The kernel of a dead host reveals the death, also to the frozen node. So the host is cut off first.
    freeze(c)
    await partition([e], [a, b, c, d])
    await kill(e)
    for (const host of [a, b, d]) {
      await host.waitFor('node_purged', e)
      await host.waitFor('node_purged', c)
      host.child.events.length = 0
    }
    // It answers before it does anything else.
    const known = c.child.ask('providersOf', e.name)
    thaw(c)
    expect(await known, 'c still knows the dead node').toEqual([e.id])
    for (const host of [a, b, d]) await host.waitFor('service_up', c)
    await c.waitFor('node_down', e)
    await expectSame([a, b, c, d])
    for (const host of [a, b, d]) expect(host.eventsOf(e)).toEqual([])
    expectNobodyDown([a, b, d])
  })

  test('when four of five nodes die at once, the last one purges them and continues to work', async () => {
    const all = await cluster()
    const [a, b, c, d, e] = all
    // For two of the dead nodes, the host is unreachable as well.
    await partition([a, b, c], [d, e])
    const elapsedMs = startStopwatch()
    await Promise.all([b, c, d, e].map(kill))
    for (const other of [b, c]) expect((await a.waitFor('service_down', other)).reason).toBe('refused')
    expect(elapsedMs()).toBeLessThan(GONE_MS)
    for (const other of [d, e]) expect((await a.waitFor('service_down', other)).reason).toBe('silent')
    await write(a, { alone: true })
    expect(await a.child.ask('lookup', a.name)).toMatchObject({
      ok: true,
      service: { metadata: { alone: true } },
    })
    for (const other of [b, c, d, e]) await a.waitFor('node_purged', other)
    await expectSame([a])
    expect(await a.child.ask('nodes')).toHaveLength(1)
    await heal()
    await Promise.all([b, d].map((host) => start(host)))
    await expectSame([a, b, d], [a, b, d], HEALED_MS)
  })
})
