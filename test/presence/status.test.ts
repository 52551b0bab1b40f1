import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence, type StatusEvent } from '../../src/presence/index.ts'
import { cluster, simulate, SimNode } from '../../src/testing/index.ts'
import { ROOM } from './rooms.ts'
import { SETTLED_MS, withSite, type Site } from './status-site.ts'
import { Table } from './table.ts'

test.each([
  [1, 'period', 0],
  [3, 'period', 0],
  [3, 'eager', 5_000],
  [10, 'period', 5_000],
] as const)(
  '%i calm servers with the flush %s and a grace of %i report each change once',
  (size, flush, graceMs) =>
    withSite(size, { flush, graceMs }, async ({ net, nodes, table, enter }) => {
      const keys = ['tabs']
      const tabs = nodes.map((node) => enter(node, 'tabs'))
      for (let at = 0; at < 60; at++) {
        keys.push(`u${at}`)
        const tab = enter(nodes[at % size], `u${at}`)
        await net.run([0, 50, 500, 3_000][at % 4])
        tab.close()
      }
      for (const tab of tabs) tab.close()
      await net.run(SETTLED_MS)
      expect(table.writes.toSorted()).toEqual(
        keys.flatMap((key) => [`${key} offline`, `${key} online`]).sort(),
      )
      expect(table.wrong([])).toEqual([])
      expect(nodes[0].tracker.topics()).toEqual(['$node', 'rollcall/presence/status'])
    }),
)

test('servers that begin to listen together report each user once, also those who were there before', () =>
  simulate({ seed: 1 }, async (net) => {
    const [table, tab] = [new Table(), new Monitor()]
    for (const { tracker, name } of await cluster(3, { net })) {
      const presence = createPresence(tracker, { graceMs: 0 })
      presence.set(tab, ROOM, name)
      presence.on('status', table.write)
    }
    await net.run(SETTLED_MS)
    expect(table.writes.toSorted()).toEqual(['a online', 'b online', 'c online'])
    tab.close()
  }))

test('a status has the meta, and an at that rises although the clock goes back', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    const [statuses, tab] = [[] as StatusEvent[], new Monitor()]
    const presence = createPresence(node.tracker, { graceMs: 0 }).on('status', (status) =>
      statuses.push(status),
    )
    const at = Math.floor(node.clock.wallNow())
    presence.set(tab, ROOM, 'ada', { device: 'phone' })
    await net.run(10)
    node.jumpWall(-60_000)
    tab.close()
    await net.run(10)
    const fields = { topic: ROOM, key: 'ada', meta: { device: 'phone' } }
    expect(statuses).toMatchObject([
      { ...fields, online: true, at },
      { ...fields, online: false, at: at + 1 },
    ])
  }))

test.each([0, 1, 2])('no user stays online whom only the lost server %i knew', (index) =>
  withSite(3, {}, async ({ net, nodes, table, enter }) => {
    enter(nodes[index], 'known')
    await net.run(5_000)
    net.isolate(nodes[index])
    enter(nodes[index], 'unknown')
    await net.run(10_000)
    nodes[index].crash()
    await net.run(SETTLED_MS)
    expect([table.size, table.wrong([])]).toEqual([1, []])
  }),
)

test('the deputy reports what happened while the host of the reporter was lost', () =>
  withSite(3, {}, async ({ net, nodes: [a, , c], table, enter }) => {
    const tab = enter(c, 'leaves')
    await net.run(SETTLED_MS)
    net.isolate(a)
    a.crash()
    tab.close()
    enter(c, 'visits').close()
    enter(c, 'comes')
    await net.run(35_000)
    expect([table.size, table.wrong(['comes'])]).toEqual([3, []])
  }))

test.each([
  ['heals', ({ net }: Site) => net.heal(), ['a', 'b', 'c']],
  ['ends with the death of one side', ({ nodes }: Site) => nodes[2].crash(), ['a', 'b']],
])('users are online again after a split that %s', (_, end, online) =>
  withSite(3, { graceMs: 5_000 }, async (site) => {
    const { net, nodes, table, enter } = site
    for (const node of nodes) enter(node, node.name)
    await net.run(SETTLED_MS)
    net.isolate(nodes[2])
    await net.run(40_000)
    end(site)
    await net.run(SETTLED_MS)
    expect(table.wrong(online)).toEqual([])
  }),
)

test.each([false, true])(
  'a user is offline who leaves just before a long split heals, with a kill after it: %s',
  (isKilled) =>
    withSite(3, { graceMs: 20_000 }, async ({ net, nodes: [a, , c], table, enter }) => {
      net.isolate(c)
      await net.run(2 * SETTLED_MS)
      const tab = enter(c, 'ada')
      await net.run(5_000)
      tab.close()
      await net.run(1_000)
      net.heal()
      await net.settle(c.transport.checkAlive(a.id))
      await net.run(10_000)
      if (isKilled) c.crash()
      await net.run(SETTLED_MS)
      expect([table.writes[0], table.wrong([])]).toEqual(['ada online', []])
    }),
)

test('the deputy of the other side tells of a user whose reporter is lost as the split heals', () =>
  withSite(4, { graceMs: 20_000 }, async ({ net, nodes: [a, b, c, d], table, enter }) => {
    net.partition([a, b], [c, d])
    await net.run(2 * SETTLED_MS)
    enter(c, 'ada')
    await net.run(5_000)
    net.heal()
    net.isolate(c)
    c.crash()
    await net.settle(d.transport.checkAlive(a.id))
    await net.run(2 * SETTLED_MS)
    expect([table.writes[0], table.wrong([])]).toEqual(['ada online', []])
  }))

test('many reports take several turns of the event loop', () =>
  withSite(1, {}, async ({ net, nodes: [a], table, enter }) => {
    for (let at = 0; at < 2_500; at++) enter(a, `u${at}`)
    let inFirstTurn = 0
    a.clock.setTimer(() => (inFirstTurn = table.size), 0)
    await net.run(1)
    expect([inFirstTurn, table.size]).toEqual([1_000, 2_500])
  }))

test('a reporter that wakes up corrects what the last other listener said when it closed', () =>
  withSite(2, {}, async ({ net, nodes: [a, b], table, enter }) => {
    enter(a, 'ada')
    await net.run(SETTLED_MS)
    a.stall(150_000)
    await net.run(140_000)
    await net.settle(b.close())
    expect(table.writes.at(-1)).toBe('ada offline')
    await net.run(20_000)
    expect(table.wrong(['ada'])).toEqual([])
  }))

test('a visit during a short cut gets its last seen', () =>
  withSite(3, {}, async ({ net, nodes: [, , c], table, enter }) => {
    net.isolate(c)
    enter(c, 'ada').close()
    await net.run(20_000)
    net.heal()
    await net.run(SETTLED_MS)
    expect(table.writes.at(-1)).toBe('ada offline')
  }))

test.each([
  ['oldest', [0, 1, 2]],
  ['youngest', [2, 1, 0]],
])(
  'a deployment from the %s server reports no user offline who moves, and repeats no calm user',
  (_, order) =>
    withSite(4, { graceMs: 5_000 }, async ({ net, nodes, table, serve, enter }) => {
      enter(nodes[3], 'calm')
      let tab = enter(nodes.at(order[0] ?? 0)!, 'mover')
      await net.run(SETTLED_MS)
      for (const [step, index] of order.entries()) {
        await net.settle(nodes[index].close())
        tab.close()
        await net.run(1_000)
        tab = enter(nodes[order[step + 1] ?? 3], 'mover')
        await nodes[index].restart({ sameIdentity: false })
        serve(nodes[index])
        await net.run(5_000)
      }
      await net.run(SETTLED_MS)
      expect(table.writes.filter((write) => write !== 'mover online')).toEqual(['calm online'])
    }),
)

test.each([0, 2, 30, 2_000])(
  'all users are offline when all servers have closed, %i ms after each other',
  (ms) =>
    withSite(3, { graceMs: 5_000 }, async ({ net, nodes, table, enter }) => {
      const tabs = nodes.flatMap((node) => [enter(node, `left ${node.name}`), enter(node, 'tabs')])
      for (const node of nodes) enter(node, node.name)
      await net.run(5_000)
      for (const tab of tabs) tab.close()
      const closings = []
      for (const node of nodes) {
        closings.push(node.close())
        if (ms > 0) await net.run(ms)
      }
      await net.settle(Promise.all(closings))
      expect([table.size, table.wrong([])]).toEqual([7, []])
    }),
)

test.each([0, 10_000])(
  'a closing server does not leave the reports to one that was lost %i ms before',
  (ms) =>
    withSite(2, {}, async ({ net, nodes: [a, b], table, enter }) => {
      for (const node of [a, b]) enter(node, node.name)
      await net.run(5_000)
      net.isolate(a)
      await net.run(ms)
      await net.settle(b.close())
      expect([table.size, table.wrong(['a'])]).toEqual([2, []])
    }),
)

test('a listener that answers too late corrects the last reports of a closing one', () =>
  withSite(2, {}, async ({ net, nodes: [a, b], table, enter }) => {
    enter(b, 'ada')
    await net.run(SETTLED_MS)
    // As on TCP, the goodbye does not overtake the beats before it.
    net.setFaults(a, b, { delayMs: [1, 1] })
    a.stall(2_500)
    enter(a, 'ada')
    await net.settle(b.close())
    await net.run(3_000)
    expect(table.writes).toEqual(['ada online', 'ada offline', 'ada online'])
  }))

test.each([false, true])(
  'when all presences close together, their users are offline if the nodes close too: %s',
  (closes) =>
    simulate({ seed: 1 }, async (net) => {
      const [table, tab, nodes] = [new Table(), new Monitor(), await cluster(3, { net })]
      const presences = nodes.map(({ tracker }) =>
        createPresence(tracker, { graceMs: 0 }).on('status', table.write),
      )
      for (const [at, presence] of presences.entries()) presence.set(tab, ROOM, at)
      await net.run(5_000)
      for (const presence of presences) presence.close()
      await (closes ? net.settle(Promise.all(nodes.map((node) => node.close()))) : net.run(2_000))
      expect([table.size, table.wrong(closes ? [] : ['0', '1', '2'])]).toEqual([3, []])
      tab.close()
    }),
)

test('a new server ends the grace of a user whom it never saw, if the reporter is killed', () =>
  withSite(1, { graceMs: 10_000 }, async ({ net, nodes: [a], table, serve, enter }) => {
    const tab = enter(a, 'ada')
    await net.run(5_000)
    tab.close()
    serve(await SimNode.start({ net, name: 'b', join: [a.address] }))
    await net.run(5_000)
    a.crash()
    await net.run(1_000)
    expect(table.writes).toEqual(['ada online', 'ada offline'])
  }))

test('so does a new server that takes the place of the deputy', () =>
  withSite(2, { graceMs: 10_000 }, async ({ net, nodes: [a, b], table, serve, enter }) => {
    const tab = enter(a, 'ada')
    await net.run(5_000)
    tab.close()
    await net.run(2_000)
    serve(await SimNode.start({ net, name: 'c', join: [a.address] }))
    await net.run(3_000)
    b.crash()
    await net.run(1_000)
    a.crash()
    await net.run(SETTLED_MS)
    expect(table.writes.at(-1)).toBe('ada offline')
  }))

test('a clock that is behind does not hide the reports of the next reporter for good', () =>
  withSite(2, {}, async ({ net, nodes: [a, b], table, enter }) => {
    b.jumpWall(-20_000)
    enter(a, 'ada')
    await net.run(5_000)
    await net.settle(a.close())
    await net.run(SETTLED_MS)
    expect([table.size, table.wrong([])]).toEqual([1, []])
  }))

test('a full node leaves the reports to one that has all users', () =>
  simulate({ seed: 1 }, async (net) => {
    const [table, tab] = [new Table(), new Monitor()]
    const nodes = await cluster(3, { net, each: (at) => (at === 0 ? { maxReplicaBytes: 20_000 } : {}) })
    for (const { tracker } of nodes.slice(0, 2))
      createPresence(tracker, { graceMs: 0 }).on('status', table.write)
    const keys = Array.from({ length: 100 }, (_, at) => `u${at}`)
    for (const key of keys) {
      nodes[2].tracker.track(tab, ROOM, key, {})
      await net.run(200)
    }
    await net.run(SETTLED_MS)
    expect(nodes[0].tracker.count(ROOM)).toBe(0)
    expect([table.wrong(keys), table.writes.filter((write) => write.endsWith('offline'))]).toEqual([[], []])
    tab.close()
  }))

test('another server goes on when the reporter stops listening', () =>
  simulate({ seed: 1 }, async (net) => {
    const [table, tab] = [new Table(), new Monitor()]
    const [first, second] = (await cluster(2, { net })).map(({ tracker }) =>
      createPresence(tracker, { graceMs: 0 }),
    )
    first.on('status', table.write)
    await net.run(2_000)
    second.on('status', table.write)
    await net.run(2_000)
    first.off('status', table.write).set(tab, ROOM, 'ada')
    await net.run(3_000)
    tab.close()
    await net.run(3_000)
    expect(table.writes).toEqual(['ada online', 'ada offline'])
  }))

test('the next reporter corrects a user who moved to it, and whom the last one reported as offline', () =>
  withSite(3, {}, async ({ net, nodes, table, presences, enter }) => {
    const tab = enter(nodes[2], 'ada')
    await net.run(SETTLED_MS)
    enter(nodes[1], 'ada')
    tab.close()
    nodes[2].tracker.flush()
    await net.until('the leave is reported', 100, () => table.writes.includes('ada offline'))
    presences.get(nodes[0]).removeAllListeners('status')
    await net.run(SETTLED_MS)
    expect(table.wrong(['ada'])).toEqual([])
  }))
