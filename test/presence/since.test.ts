import { expect, test } from 'vitest'
import { SimNode } from '../../src/testing/index.ts'
import { SETTLED_MS, withSite, type Site } from './status-site.ts'
import { internalsOf } from '../../src/tracker/internals.ts'

const statusesOf = ({ table }: Site, key: string, online: boolean) =>
  table.statuses.filter((status) => status.key === key && status.online === online)

/** The most by which the reports of a leave differ from its time, ms. */
function errorOf(site: Site, key: string, leftAt: number): number {
  const statuses = statusesOf(site, key, false)
  expect(statuses).not.toEqual([])
  return Math.max(...statuses.map(({ since }) => Math.abs(since - leftAt)))
}

/** What the table of the guide keeps. */
const latestOf = (site: Site, key: string) =>
  Math.max(...statusesOf(site, key, false).map(({ since }) => since))

test('since is the time of the first join and of the last leave, without the grace', () =>
  withSite(1, { graceMs: 5_000 }, async ({ net, nodes: [a], table, enter, now }) => {
    const [cameAt, first] = [now(), enter(a, 'ada')]
    await net.run(10_000)
    first.close()
    await net.run(2_000)
    const second = enter(a, 'ada')
    await net.run(10_000)
    const leftAt = now()
    second.close()
    await net.run(SETTLED_MS)
    expect(table.statuses).toMatchObject([
      { online: true, since: cameAt },
      { online: false, since: leftAt, at: leftAt + 5_000 },
    ])
  }))

test('a short visit on another server during the grace moves since', () =>
  withSite(2, { graceMs: 10_000 }, async (site) => {
    const { net, nodes, enter, now } = site
    const tab = enter(nodes[0], 'ada')
    await net.run(5_000)
    tab.close()
    await net.run(7_000)
    const leftAt = now()
    enter(nodes[1], 'ada').close()
    await net.run(SETTLED_MS)
    expect(errorOf(site, 'ada', leftAt)).toBeLessThan(2_000)
  }))

test('the repeats after a kill do not move since', () =>
  withSite(3, { flush: 'eager', graceMs: 5_000 }, async (site) => {
    const { net, nodes, enter, now } = site
    const [cameAt, tab] = [now(), enter(nodes[1], 'leaves')]
    enter(nodes[1], 'stays')
    await net.run(SETTLED_MS)
    const leftAt = now()
    tab.close()
    await net.run(20_000)
    nodes[2].crash()
    await net.run(SETTLED_MS)
    const [leaves, stays] = [statusesOf(site, 'leaves', false), statusesOf(site, 'stays', true)]
    expect(Math.min(leaves.length, stays.length)).toBeGreaterThan(1)
    expect(errorOf(site, 'leaves', leftAt)).toBeLessThan(100)
    for (const { since } of stays) expect(since - cameAt).toBeLessThan(100)
  }))

test('a reminder of a server that saw the leave a moment later does not move since', () =>
  withSite(3, { graceMs: 5_000 }, async (site) => {
    const { net, nodes, enter, now } = site
    const tab = enter(nodes[0], 'ada')
    await net.run(SETTLED_MS)
    const leftAt = now()
    tab.close()
    await net.run(10_000)
    nodes[2].crash()
    await net.run(1_000)
    const before = statusesOf(site, 'ada', false).length
    await net.settle(nodes[1].close())
    await net.run(SETTLED_MS)
    expect(statusesOf(site, 'ada', false).length).toBeGreaterThan(before)
    expect(errorOf(site, 'ada', leftAt)).toBe(0)
  }))

test.each([2_000, 20_000])('servers that start %i ms after a leave learn its time from the old ones', (ms) =>
  withSite(3, { flush: 'eager', graceMs: 5_000 }, async (site) => {
    const { net, nodes, serve, enter, now } = site
    const tabs = nodes.map((node) => enter(node, node.name))
    await net.run(5_000)
    const leftAt = now()
    for (const tab of tabs) tab.close()
    await net.run(ms)
    for (const old of nodes) {
      serve(
        await SimNode.start({
          net,
          name: `new-${old.name}`,
          join: [old.address],
          options: { flush: 'eager' },
        }),
      )
      await net.run(2_000)
      await net.settle(old.close())
      await net.run(8_000)
    }
    await net.run(SETTLED_MS)
    for (const { name } of nodes) expect(errorOf(site, name, leftAt)).toBeLessThan(100)
  }),
)

test('the users of a lost host left when it was last heard, unless they were seen elsewhere later', () =>
  withSite(3, { flush: 'eager' }, async (site) => {
    const { net, nodes, enter, now } = site
    for (const key of ['lost', 'moves']) enter(nodes[2], key)
    await net.run(SETTLED_MS)
    enter(nodes[2], 'last write')
    await net.run(100)
    const lostAt = now()
    net.isolate(nodes[2])
    nodes[2].crash()
    const tab = enter(nodes[1], 'moves')
    await net.run(20_000)
    tab.close()
    await net.run(SETTLED_MS)
    expect(errorOf(site, 'lost', lostAt)).toBeLessThan(200)
    expect(errorOf(site, 'moves', lostAt + 20_000)).toBeLessThan(200)
  }))

test.each([
  ['a pause of the reporter', ({ nodes }: Site) => nodes[0].stall(150_000)],
  ['a split', ({ net, nodes }: Site) => net.isolate(nodes[0])],
])('no report after %s has a later time than the leave', (_, begin) =>
  withSite(3, { flush: 'eager', graceMs: 5_000 }, async (site) => {
    const { net, nodes, enter, now } = site
    const tab = enter(nodes[2], 'ada')
    await net.run(SETTLED_MS)
    begin(site)
    await net.run(60_000)
    const leftAt = now()
    tab.close()
    await net.run(90_000)
    net.heal()
    await net.run(2 * SETTLED_MS)
    expect(Math.abs(latestOf(site, 'ada') - leftAt)).toBeLessThan(100)
  }),
)

test('the last server that closes keeps the time of a user who is in the grace', () =>
  withSite(1, { graceMs: 10_000 }, async (site) => {
    const { net, nodes, enter, now } = site
    const tab = enter(nodes[0], 'left')
    enter(nodes[0], 'connected')
    await net.run(5_000)
    const leftAt = now()
    tab.close()
    await net.run(4_000)
    await net.settle(nodes[0].close())
    expect([errorOf(site, 'left', leftAt), errorOf(site, 'connected', leftAt + 4_000)]).toEqual([0, 0])
  }))

test('a leave during a pause of the only listener counts from the start of the pause', () =>
  withSite(2, { flush: 'eager' }, async (site) => {
    const { net, nodes, presences, enter, now } = site
    presences.get(nodes[1]).removeAllListeners('status')
    const tab = enter(nodes[1], 'ada')
    await net.run(SETTLED_MS)
    const pausedAt = now()
    nodes[0].stall(20_000)
    await net.run(5_000)
    tab.close()
    await net.run(SETTLED_MS)
    expect(errorOf(site, 'ada', pausedAt)).toBeLessThan(300)
  }))

test('a new server learns of a user in the grace when the reporter and its deputy close together', () =>
  withSite(2, { flush: 'eager', graceMs: 20_000 }, async (site) => {
    const { net, nodes, serve, enter, now } = site
    const tab = enter(nodes[0], 'ada')
    await net.run(SETTLED_MS)
    const leftAt = now()
    tab.close()
    await net.run(1_000)
    serve(await SimNode.start({ net, name: 'new', join: [nodes[0].address], options: { flush: 'eager' } }))
    await net.run(5_000)
    await net.settle(Promise.all(nodes.map((node) => node.close())))
    await net.run(SETTLED_MS)
    expect(errorOf(site, 'ada', leftAt)).toBeLessThan(100)
  }))

test('the reminders of a leave during a split come to an end', () =>
  withSite(3, { flush: 'eager' }, async (site) => {
    const { net, nodes, enter } = site
    await net.run(SETTLED_MS)
    net.isolate(nodes[2])
    await net.run(10_000)
    const tab = enter(nodes[2], 'ada')
    await net.run(SETTLED_MS)
    tab.close()
    await net.run(5_000)
    net.heal()
    await net.run(3 * SETTLED_MS)
    expect(statusesOf(site, 'ada', false).length).toBeGreaterThan(1)
    const writes = () => nodes.map(({ id, tracker }) => internalsOf(tracker).progress.headOf(id).version)
    const before = writes()
    await net.run(2 * SETTLED_MS)
    expect(writes()).toEqual(before)
  }))
