import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence, type Presence } from '../../src/presence/index.ts'
import { recordLastSeen } from '../../src/presence/postgres/index.ts'
import type { Row } from '../../src/presence/postgres/table.ts'
import { cluster, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'

/**
 * `listener`, or `table@server/database`. The server and the database have defaults. The server `mute` does not say which table
 * it has. Whatever follows `#` only tells two logs apart.
 */
type Role = string

/** Starts the roles of each server, a few seconds after those of the one before. */
async function startIdle(net: SimulatedNetwork, roles: readonly (readonly Role[])[], options = {}) {
  const nodes = await cluster(roles.length, { net, ...options })
  const presences = nodes.map(({ tracker }) => createPresence(tracker))
  /** What each audience was told of users, as `ada true`. */
  const told = new Map<Role, string[]>()
  const mute = new Set(['mute'])
  const restarts = { count: 0 }
  function start(presence: Presence, role: Role): void {
    const log = told.getOrInsert(role, [])
    const note = ({ key, online }: Pick<Row, 'key' | 'online'>): void => void log.push(`${key} ${online}`)
    const [table, server = 'one', database = 'app'] = role.replace(/#.*/, '').split(/[@/]/)
    const query = ({ text, values }: { text: string; values: unknown[] }) => {
      if (text.includes('pg_class'))
        return mute.has(server)
          ? Promise.reject(new Error('away'))
          : Promise.resolve({ rows: [{ server: `${server} ${restarts.count}`, database, schema: 'public' }] })
      const rows = text.startsWith('INSERT') ? (JSON.parse(values[0] as string) as Row[]) : []
      for (const row of rows) if (row.topic === 'room') note(row)
      return Promise.resolve({ rows })
    }
    if (role === 'listener') presence.on('status', note)
    else recordLastSeen(presence, { query }, { table, comparePeriodMs: 3_600_000 })
  }
  for (const [at, presence] of presences.entries()) {
    for (const role of roles[at]) start(presence, role)
    await net.run(3_000)
  }
  return { nodes, presences, told, start, mute, restarts }
}

/** The same, after one user has come and left. A writer asks which table it has only when it has work. */
async function setUp(...args: Parameters<typeof startIdle>) {
  const [net] = args
  const site = await startIdle(...args)
  const tab = new Monitor()
  site.presences[0].set(tab, 'lobby', 'first')
  await net.run(1_000)
  tab.close()
  // Until no reporter remembers that visit, and could repeat it.
  await net.run(120_000)
  for (const log of site.told.values()) log.length = 0
  return site
}

test('each database gets the very first user, although no writer knows its table yet', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told } = await startIdle(net, [['last_seen'], ['last_seen@two'], ['last_seen']])
    const tab = new Monitor()
    presences[2].set(tab, 'room', 'ada')
    await net.run(2_000)
    for (const log of told.values()) expect(new Set(log)).toEqual(new Set(['ada true']))
    tab.close()
    await net.run(25_000)
    expect([...told.values()].map((log) => log.at(-1))).toEqual(['ada false', 'ada false'])
  }))

test.each<Role[][]>([
  [['listener'], ['last_seen']],
  [['last_seen'], ['listener']],
  [['last_seen'], ['other_table']],
  [['last_seen'], ['last_seen@two']],
  [['last_seen'], ['last_seen@one/other']],
  [['last_seen'], ['last_seen@mute']],
  [['last_seen@mute'], ['last_seen']],
  [['last_seen@mute#first'], ['last_seen@mute#second']],
  [['last_seen'], ['last_seen@two'], ['last_seen'], ['last_seen@two']],
  [
    ['last_seen', 'last_seen@two'],
    ['last_seen@two', 'last_seen'],
  ],
  [['listener'], ['last_seen'], ['listener', 'last_seen']],
])('each audience gets each status once, if one server has %j and the next has %j', (...roles) =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told } = await setUp(net, roles)
    for (const presence of presences) {
      const tab = new Monitor()
      presence.set(tab, 'room', 'ada')
      await net.run(5_000)
      tab.close()
      await net.run(10_000)
      expect([...told.values()].map((log) => log.splice(0))).toEqual([
        ['ada true', 'ada false'],
        ['ada true', 'ada false'],
      ])
    }
  }),
)

test('a server that writes two databases does not give way to one that writes only one of them', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told } = await setUp(net, [['last_seen'], ['last_seen', 'last_seen@two']])
    presences[0].set(new Monitor(), 'room', 'ada')
    await net.run(5_000)
    expect(told.get('last_seen@two')).toEqual(['ada true'])
  }))

test('two writers both write until their database tells that they share the table', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told, mute } = await setUp(net, [['last_seen@mute'], ['last_seen@mute']])
    const log = told.get('last_seen@mute')!
    presences[0].set(new Monitor(), 'room', 'ada')
    await net.run(300_000)
    expect(log).toEqual(['ada true', 'ada true'])
    mute.clear()
    await net.run(61_000)
    presences[1].set(new Monitor(), 'room', 'bob')
    await net.run(5_000)
    expect(log.filter((line) => line !== 'ada true')).toEqual(['bob true'])
  }))

test.each(['last_seen@one/other', 'last_seen@two'])(
  'a writer that stops while one of %s stays sets its own users offline',
  (other) =>
    simulate({ seed: 1 }, async (net) => {
      const { nodes, presences, told } = await setUp(net, [[other], ['last_seen']])
      presences[0].set(new Monitor(), 'room', 'ada')
      presences[1].set(new Monitor(), 'room', 'bob')
      await net.run(5_000)
      await net.settle(nodes[1].tracker.close())
      await net.run(60_000)
      expect(told.get('last_seen')?.toSorted()).toEqual(['ada true', 'bob false', 'bob true'])
      expect(new Set(told.get(other))).toEqual(new Set(['ada true', 'bob true', 'bob false']))
    }),
)

test('after a restart of the database, old and new writers choose one reporter again', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told, start, restarts } = await setUp(net, [['last_seen'], ['last_seen'], []])
    restarts.count++
    presences[0].set(new Monitor(), 'room', 'ada')
    start(presences[2], 'last_seen')
    await net.run(120_000)
    told.get('last_seen')!.length = 0
    presences[1].set(new Monitor(), 'room', 'bob')
    await net.run(5_000)
    expect(told.get('last_seen')).toEqual(['bob true'])
  }))

test.each([1, 2])('%i writers without users leave the pool alone, so that it can end at once', (count) =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(count, { net })
    const query = vi.fn(() => new Promise<never>(() => undefined))
    const presences = nodes.map(({ tracker }) => createPresence(tracker))
    for (const presence of presences) recordLastSeen(presence, { query }, { topics: ['room'] })
    presences[0].set(new Monitor(), 'typing', 'ada')
    await net.run(50_000)
    for (const { registry } of nodes) await net.settle(registry.shutdown())
    expect(query).not.toHaveBeenCalled()
  }),
)

test('a writer whose database does not tell its table stops asking when the last user has left', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    const presence = createPresence(node!.tracker)
    const query = vi.fn(() => Promise.resolve({ rows: [] }))
    recordLastSeen(presence, { query }, { comparePeriodMs: 3_600_000 })
    const tab = new Monitor()
    presence.set(tab, 'room', 'ada')
    await net.run(1_000)
    tab.close()
    await net.run(10_000)
    query.mockClear()
    await net.run(300_000)
    expect(query).not.toHaveBeenCalled()
  }))

test.each([0, 3_000])('a writer that starts %i ms after it knows of users gives way before it writes', (ms) =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told, start } = await setUp(net, [['last_seen'], []])
    presences[0].set(new Monitor(), 'room', 'ada')
    await net.run(ms)
    start(presences[1], 'last_seen#late')
    await net.run(30_000)
    expect(Object.fromEntries(told)).toEqual({ last_seen: ['ada true'], 'last_seen#late': [] })
  }),
)

test('a low maxMetaBytes does not stop a writer', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told } = await setUp(net, [['last_seen'], ['last_seen']], { maxMetaBytes: 64 })
    presences[0].set(new Monitor(), 'room', 'ada')
    await net.run(5_000)
    expect(told.get('last_seen')).toEqual(['ada true'])
  }))

test('two writers of one presence with the same name of a table both write', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told } = await setUp(net, [['last_seen', 'last_seen']])
    presences[0].set(new Monitor(), 'room', 'ada')
    await net.run(1_000)
    expect(told.get('last_seen')).toEqual(['ada true', 'ada true'])
  }))

test('a writer goes on when the listeners of its presence are removed', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presences, told } = await setUp(net, [['listener', 'last_seen']])
    presences[0].removeAllListeners('status')
    presences[0].set(new Monitor(), 'room', 'ada')
    await net.run(1_000)
    expect(Object.fromEntries(told)).toEqual({ listener: [], last_seen: ['ada true'] })
  }))

test('the last writer sets its users offline when it stops, although a listener stays', () =>
  simulate({ seed: 1 }, async (net) => {
    const { nodes, presences, told } = await setUp(net, [['listener'], ['last_seen']])
    presences[1].set(new Monitor(), 'room', 'ada')
    await net.run(5_000)
    await net.settle(nodes[1].tracker.close())
    await net.run(60_000)
    expect(told.get('last_seen')).toEqual(['ada true', 'ada false'])
    expect(new Set(told.get('listener'))).toEqual(new Set(['ada true', 'ada false']))
  }))

test('the next writer takes over from one that is killed, although a listener is older', () =>
  simulate({ seed: 1 }, async (net) => {
    const { nodes, presences, told } = await setUp(net, [['listener'], ['last_seen'], ['last_seen']])
    presences[1].set(new Monitor(), 'room', 'ada')
    await net.run(5_000)
    expect(told.get('last_seen')).toEqual(['ada true'])
    nodes[1].crash()
    await net.run(10_000)
    expect(told.get('last_seen')?.at(-1)).toBe('ada false')
  }))

test('two servers that are the deputies of each other confirm their users, and then stop writing', () =>
  simulate({ seed: 1 }, async (net) => {
    const { nodes, presences, told, start } = await setUp(net, [['listener'], ['last_seen']])
    start(presences[0], 'last_seen')
    start(presences[1], 'listener')
    const versions = () => nodes[0].tracker.list('rollcall/presence/status').map(({ version }) => version)
    for (const round of [1, 2, 3]) {
      for (const [at, presence] of presences.entries()) presence.set(new Monitor(), 'room', `${round}-${at}`)
      await net.run(10_000)
      for (const log of told.values())
        expect(log.splice(0).sort()).toEqual([`${round}-0 true`, `${round}-1 true`])
      const settled = versions()
      await net.run(10_000)
      expect(versions()).toEqual(settled)
    }
  }))

test('a writer that stops leaves its users to one that has not told its table, because they may connect there', () =>
  simulate({ seed: 1 }, async (net) => {
    const { nodes, presences, told } = await setUp(net, [['last_seen@mute'], ['last_seen']])
    presences[1].set(new Monitor(), 'room', 'bob')
    await net.run(5_000)
    await net.settle(nodes[1].tracker.close())
    expect(told.get('last_seen')).toEqual(['bob true'])
  }))
