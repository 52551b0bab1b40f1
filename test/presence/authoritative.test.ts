import { expect, test } from 'vitest'
import { internalsOf } from '../../src/tracker/internals.ts'
import { isComplete as hasAll } from '../../src/tracker/knowledge/reasons.ts'
import { SimNode } from '../../src/testing/index.ts'
import { SETTLED_MS, withSite, type Site } from './status-site.ts'

const namesOf = ({ presences }: Site) =>
  [...presences].filter(([, presence]) => presence.authoritative).map(([{ name }]) => name)

test('one of eight servers is authoritative, but not just after the start, and the next one follows it', () =>
  withSite(8, { graceMs: 5_000 }, async (site) => {
    await site.net.run(25_000)
    expect(namesOf(site)).toEqual([])
    await site.net.run(15_000)
    expect(namesOf(site)).toEqual(['a'])
    const closing = site.nodes[0].close()
    expect(namesOf(site)).toEqual([])
    await site.net.settle(closing)
    await site.net.run(2_000)
    expect(namesOf(site)).toEqual(['b'])
  }))

test('a server that is cut off is not authoritative, also before it counts as isolated', () =>
  withSite(3, {}, async (site) => {
    const { net, nodes } = site
    await net.run(SETTLED_MS)
    net.isolate(nodes[0])
    await net.run(20_000)
    expect(nodes[0].tracker.isolated).toBe(false)
    for (let seconds = 20; seconds < 120; seconds++) {
      expect(namesOf(site)).not.toContain('a')
      await net.run(1_000)
    }
    expect(namesOf(site)).toEqual(['b'])
    net.heal()
    await net.run(2 * SETTLED_MS)
    expect(namesOf(site)).toEqual(['a'])
  }))

test('a server is not authoritative after a pause, until it has caught up', () =>
  withSite(3, {}, async (site) => {
    const { net, nodes } = site
    await net.run(SETTLED_MS)
    let afterPause: string[] | undefined
    nodes[0].clock.setTimer(() => (afterPause = namesOf(site)), 1)
    nodes[0].stall(3_000)
    await net.run(10_000)
    expect([afterPause, namesOf(site)]).toEqual([[], ['a']])
  }))

test('a server that reaches none of its seeds is not authoritative', () =>
  withSite(1, {}, async (site) => {
    const { net, nodes, serve } = site
    net.isolate(nodes[0])
    serve(await SimNode.start({ net, name: 'new', join: [nodes[0].address] }))
    await net.run(2 * SETTLED_MS)
    expect(namesOf(site)).toEqual(['a'])
  }))

test('a full server is not authoritative, although it is the only listener', () =>
  withSite(1, { maxReplicaBytes: 20_000 }, async (site) => {
    const { net, nodes, enter, serve } = site
    const other = await SimNode.start({ net, name: 'other', join: [nodes[0].address] })
    serve(other).removeAllListeners('status')
    await net.run(SETTLED_MS)
    expect(namesOf(site)).toEqual(['a'])
    for (let at = 0; at < 100; at++) enter(other, `u${at}`)
    await net.run(SETTLED_MS)
    expect([internalsOf(nodes[0].tracker).progress.isFull(), namesOf(site)]).toEqual([true, []])
  }))

test('after an isolation, a server is authoritative only when the users of the others have had time to return', () =>
  withSite(3, { graceMs: 5_000 }, async (site) => {
    const { net, nodes } = site
    await net.run(SETTLED_MS)
    net.isolate(nodes[0])
    await net.run(SETTLED_MS)
    expect(nodes[0].tracker.isolated).toBe(true)
    net.heal()
    await net.until('the isolation has ended', 60_000, () => !nodes[0].tracker.isolated)
    const endedAt = net.clock.now()
    await net.until('it is authoritative', 60_000, () => namesOf(site).includes('a'))
    expect(net.clock.now() - endedAt).toBeGreaterThan(33_000)
  }))

test('a node that flaps does not take the authority away while it answers, nor does one that is down', () =>
  withSite(4, { flapLimit: 1, flapWindowMs: 3_600_000 }, async (site) => {
    const { net, nodes } = site
    for (let downs = 0; downs < 2; downs++) {
      net.isolate(nodes[2])
      await net.run(SETTLED_MS)
      net.heal()
      await net.run(SETTLED_MS)
    }
    net.isolate(nodes[3])
    await net.run(SETTLED_MS)
    expect(nodes[0].tracker.nodes().find(({ id }) => id === nodes[2].id).suspicion).toBe('flapping')
    expect(namesOf(site)).toEqual(['a'])
  }))

test.each([
  ['up', false],
  ['down', true],
])('with missing writes of a node that is %s, this node counts as complete: %s', (status, isComplete) => {
  const local = {
    knowledge: { wholeMs: 0 },
    tracker: {
      diagnostics: () => ({ alone: false, nodes: [{ status, behind: true, suspicion: null }] }),
    },
  }
  expect(hasAll(local as never, 0)).toBe(isComplete)
})

test('a lone server stays authoritative when the first other node joins it', () =>
  withSite(1, {}, async (site) => {
    const { net, nodes } = site
    await net.run(40_000)
    const node = await SimNode.start({ net, name: 'second', join: [nodes[0].address], options: {} })
    await net.settle(node.registry.whenReady())
    await net.run(2_000)
    expect(namesOf(site)).toEqual(['a'])
  }))
