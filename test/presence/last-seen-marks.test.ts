import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { recordLastSeen, type RecordOptions } from '../../src/presence/postgres/index.ts'
import type { Row } from '../../src/presence/postgres/table.ts'
import { cluster, simulate, type SimNode, type SimulatedNetwork } from '../../src/testing/index.ts'

// The SQL itself is tested in sockets/writer.extra.test.ts.

const SHARED = 'ROLLCALL_LAST_SEEN_SHARED'
const OFTEN = { comparePeriodMs: 1_000 }

/** A table that all servers share. Its clock is that of the simulation. */
function setUp(net: SimulatedNetwork) {
  const rows = new Map<string, Row>()
  const marks = new Map<string, Row>()
  const problems: string[] = []
  const database = {
    isAway: (_server: string): boolean => false,
    rejectsMarks: false,
    markWrites: 0,
    /** The users who were ever set offline. */
    setOffline: [] as string[],
  }
  function answer(text: string, [json, lifeMs]: unknown[]): object[] {
    if (text.includes('pg_class')) return [{ server: 'one', database: 'app', schema: 'public' }]
    const now = net.clock.now()
    if (text.includes('at > now()')) return [...marks.values()].filter(({ at }) => at > now)
    if (text.includes('WHERE online')) return [...rows.values()].filter(({ online }) => online)
    if (text.startsWith('SELECT')) return []
    const batch = (JSON.parse(json as string) as Row[]).map((row) => ({
      ...row,
      at: +new Date(row.at),
      since: +new Date(row.since),
    }))
    if (text.includes('now()')) {
      database.markWrites++
      if (database.rejectsMarks) throw Object.assign(new Error('no such user'), { code: '23503' })
      marks.set(batch[0].key, { ...batch[0], at: now + (lifeMs as number) })
    }
    for (const row of batch.filter(({ topic }) => topic === 'room')) {
      rows.set(row.key, row)
      if (!row.online) database.setOffline.push(row.key)
    }
    return batch
  }
  /** Starts the writer on a node, with one user who has the name of the node. */
  function write(node: SimNode, options?: RecordOptions, hasUser = true): Monitor {
    const presence = createPresence(node.tracker, { graceMs: 0 })
    presence.on('problem', ({ error }) => problems.push(`${node.name} ${error.code}`))
    const query = ({ text, values }: { text: string; values: unknown[] }) =>
      Promise.resolve().then(() => {
        if (database.isAway(node.name)) throw new Error('away')
        return { rows: answer(text, values) }
      })
    recordLastSeen(presence, { query }, options)
    const tab = new Monitor()
    if (hasUser) presence.set(tab, 'room', node.name)
    net.onEnd(() => tab.close())
    return tab
  }
  return {
    database,
    marks,
    problems,
    write,
    lone: async (name: string): Promise<SimNode> => (await cluster(1, { net, names: [name] }))[0],
    online: (): string[] => [...rows.values()].flatMap(({ key, online }) => (online ? [key] : [])).sort(),
    addStuck: (): unknown =>
      rows.set('stuck', { topic: 'room', key: 'stuck', online: true, at: 1, since: 1 }),
  }
}

test('two clusters set nobody offline, say so once, and still save their own leaves', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, problems, write, lone, online } = setUp(net)
    const [tab] = (await cluster(2, { net })).map((node) => write(node))
    await net.run(5_000)
    write(await lone('x'), OFTEN)
    await net.run(600_000)
    expect([online(), database.setOffline]).toEqual([['a', 'b', 'x'], []])
    expect(problems.sort()).toEqual([`a ${SHARED}`, `x ${SHARED}`])
    tab.close()
    await net.run(2_000)
    expect(online()).toEqual(['b', 'x'])
  }))

test('a new reporter says it once, also while the mark of the one before is still there', () =>
  simulate({ seed: 1 }, async (net) => {
    const { problems, write, lone } = setUp(net)
    const nodes = await cluster(3, { net })
    for (const node of nodes) {
      write(node)
      await net.run(1_000)
    }
    write(await lone('x'))
    await net.run(30_000)
    void nodes[0].close()
    await net.run(90_000)
    expect(problems.sort()).toEqual(['a', 'b', 'x'].map((name) => `${name} ${SHARED}`))
  }))

test('a server without users leaves no mark, sets nobody offline, and says why', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, marks, problems, write, lone } = setUp(net)
    write(await lone('a'))
    write(await lone('x'), {}, false)
    await net.run(70_000)
    expect([database.setOffline, marks.size, problems]).toEqual([[], 1, [`x ${SHARED}`]])
  }))

test('the mark of a killed cluster expires, and the next one is reported again', () =>
  simulate({ seed: 1 }, async (net) => {
    const { problems, write, lone, online } = setUp(net)
    write(await lone('a'), OFTEN)
    for (const name of ['x', 'y']) {
      const other = await lone(name)
      write(other)
      await net.run(60_000)
      other.crash()
      await net.run(30_000)
      expect(online()).toEqual(['a', name])
      await net.run(12_000)
      expect(online()).toEqual(['a'])
    }
    expect(problems.filter((text) => text === `a ${SHARED}`)).toHaveLength(2)
  }))

test('after each kill of all servers, the first comparison corrects the table, and the marks do not pile up', () =>
  simulate({ seed: 1 }, async (net) => {
    const { marks, problems, write, lone, online } = setUp(net)
    for (let life = 0; life < 12; life++) {
      const node = await lone(`a${life}`)
      write(node)
      await net.run(61_000)
      expect(online()).toEqual([node.name])
      node.crash()
    }
    expect([marks.size, problems]).toEqual([2, []])
  }))

test.each(['close', 'crash'] as const)('the mark of a reporter that ends by %s holds up nothing', (end) =>
  simulate({ seed: 1 }, async (net) => {
    const { problems, write, online, addStuck } = setUp(net)
    const nodes = await cluster(4, { net })
    for (const node of nodes) {
      write(node, OFTEN)
      await net.run(1_000)
    }
    await net.run(40_000)
    for (const left of [
      ['b', 'c', 'd'],
      ['c', 'd'],
    ]) {
      void nodes.shift()![end]()
      addStuck()
      await net.run(8_000)
      expect(online()).toEqual(left)
    }
    expect(problems).toEqual([])
  }),
)

test('a cluster keeps its mark while it notices that the host of its reporter is lost', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, write, lone } = setUp(net)
    const nodes = await cluster(3, { net })
    for (const node of nodes) {
      write(node)
      await net.run(1_000)
    }
    write(await lone('x'), OFTEN)
    await net.run(60_000)
    net.isolate(nodes[0])
    nodes[0].crash()
    await net.run(120_000)
    expect(new Set(database.setOffline)).toEqual(new Set(['a']))
  }))

test('a user who comes to the other side of a split stays online, and comparisons go on after it has healed', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, write, online, addStuck } = setUp(net)
    const nodes = await cluster(5, { net })
    for (const node of nodes) write(node)
    await net.run(60_000)
    net.partition(nodes.slice(0, 3), nodes.slice(3))
    await net.run(90_000)
    const tab = new Monitor()
    createPresence(nodes[4].tracker, { graceMs: 0 }).set(tab, 'room', 'late')
    await net.run(120_000)
    expect(online()).toContain('late')
    expect(database.setOffline).not.toContain('late')
    tab.close()
    net.heal()
    addStuck()
    await net.run(180_000)
    expect(online()).toEqual(['a', 'b', 'c', 'd', 'e'])
  }))

test('the first cluster that reaches the database after an outage waits for the mark of the other', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, write, lone } = setUp(net)
    write(await lone('a'), OFTEN)
    write(await lone('x'))
    await net.run(60_000)
    database.isAway = () => true
    await net.run(120_000)
    database.isAway = (server) => server === 'x'
    await net.run(3_000)
    database.isAway = () => false
    await net.run(20_000)
    expect(database.setOffline).toEqual([])
  }))

test('a table that rejects marks is corrected without them, and is asked again once a minute', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, marks, problems, write, lone, online, addStuck } = setUp(net)
    database.rejectsMarks = true
    addStuck()
    write(await lone('a'))
    await net.run(150_000)
    expect([online(), problems, database.markWrites]).toEqual([['a'], [], 3])
    database.rejectsMarks = false
    await net.run(60_000)
    expect(marks.size).toBe(1)
  }))

test('a cluster writes one mark every 5 s, however many servers and events it has', () =>
  simulate({ seed: 1 }, async (net) => {
    const { database, write } = setUp(net)
    const nodes = await cluster(3, { net })
    for (const node of nodes) write(node)
    await net.run(12_000)
    database.markWrites = 0
    const presence = createPresence(nodes[1].tracker, { graceMs: 0 })
    const tab = new Monitor()
    for (let second = 0; second < 60; second++) {
      presence.set(tab, 'room', `user${second}`)
      await net.run(1_000)
    }
    tab.close()
    expect(database.markWrites).toBe(12)
  }))
