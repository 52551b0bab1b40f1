import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import {
  lastSeenSchema,
  readLastSeen,
  recordLastSeen,
  type RecordOptions,
} from '../../src/presence/postgres/index.ts'
import type { Row } from '../../src/presence/postgres/table.ts'
import { StatusReporter } from '../../src/presence/status/reporter.ts'
import { cluster, simulate, type SimulatedNetwork } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'

// The SQL itself is tested in sockets/writer.extra.test.ts.

/** One server, whose database remembers the last row of each key, and the keys of each write. */
async function setUp(net: SimulatedNetwork, options?: RecordOptions) {
  const { logger, warnings } = keptLog()
  const [node] = await cluster(1, { net, each: () => ({ logger }) })
  const presence = createPresence(node!.tracker, { graceMs: 0 })
  const rows = new Map<string, Row>()
  const pool = {
    ending: false,
    failure: undefined as Error | undefined,
    attempts: 0,
    /** The code of the error with which the table rejects a row. */
    rejects: (() => undefined) as (row: Row) => string | undefined,
    writes: [] as string[][],
    query({ text, values }: { text: string; values: unknown[] }) {
      // last-seen-marks.test.ts and audiences.test.ts are about these.
      if (/now\(\)|pg_class/.test(text)) return Promise.resolve({ rows: [] })
      pool.attempts++
      if (pool.failure !== undefined) return Promise.reject(pool.failure)
      if (text.includes('key = ANY')) return Promise.resolve({ rows: [] })
      if (text.startsWith('SELECT'))
        return Promise.resolve({ rows: [...rows.values()].filter((row) => row.online) })
      if (text.startsWith('DO')) return Promise.reject(new Error('no plpgsql'))
      const batch = JSON.parse(values[0] as string) as Row[]
      const code = batch.map(pool.rejects).find(Boolean)
      if (code !== undefined) return Promise.reject(Object.assign(new Error(`bad ${code}`), { code }))
      for (const row of batch) rows.set(row.key, row)
      pool.writes.push(batch.map(({ topic, key }) => (topic === 'room' ? key : topic)))
      return Promise.resolve({ rows: [] })
    },
  }
  const problems: string[] = []
  presence.on('problem', ({ error }) => problems.push(`${error.code} ${error.message}`))
  const enter = (key: string, topic = 'room') => {
    const tab = new Monitor()
    presence.set(tab, topic, key)
    net.onEnd(() => tab.close())
    return tab
  }
  const reportTo = vi.spyOn(presence, 'reportTo')
  return {
    /** Gives the writer a status, as its reporter does. */
    report: (status: Row): void => reportTo.mock.calls[0][1](status as never),
    node: node!,
    presence,
    pool,
    rows,
    problems,
    warnings,
    enter,
    saved: recordLastSeen(presence, pool, options),
  }
}

test('a comparison writes one row for the online users, however many they are, and an empty site costs none', () =>
  simulate({ seed: 1 }, async (net) => {
    const { pool, enter } = await setUp(net)
    await net.run(130_000)
    expect([pool.attempts, pool.writes]).toEqual([4, []])
    for (let user = 0; user < 1_200; user++) enter(`user${user}`)
    await net.run(10_000)
    expect(pool.writes.splice(0).map(({ length }) => length)).toEqual([1_000, 200])
    await net.run(180_000)
    expect(pool.writes).toEqual([1, 2, 3].map(() => ['rollcall/last-seen']))
  }))

test('the time of a comparison is saved after the leaves that were waiting', () =>
  simulate({ seed: 1 }, async (net) => {
    const { pool, enter } = await setUp(net)
    const tab = enter('ada')
    enter('bob')
    await net.run(58_500)
    pool.failure = new Error('away')
    tab.close()
    await net.until('a comparison is due', 5_000, () => pool.attempts === 3, 1)
    pool.failure = undefined
    pool.writes.length = 0
    await net.run(5_000)
    expect(pool.writes).toEqual([['ada'], ['rollcall/last-seen']])
  }))

test('each outage is reported once, also if its error has only a code', () =>
  simulate({ seed: 1 }, async (net) => {
    const { pool, problems, enter } = await setUp(net)
    for (const key of ['ada', 'bob']) {
      pool.failure = Object.assign(new AggregateError([]), { code: 'ECONNREFUSED' })
      enter(key)
      await net.run(20_000)
      pool.failure = undefined
      await net.run(2_000)
    }
    expect(pool.writes).toEqual([['ada'], ['bob']])
    expect(pool.attempts).toBeLessThan(45)
    expect(problems).toEqual(
      [1, 2].map(() => 'ROLLCALL_LAST_SEEN_QUERY a query on "last_seen" failed: ECONNREFUSED'),
    )
  }))

test('another failure in the same outage is reported too', () =>
  simulate({ seed: 1 }, async (net) => {
    const { pool, problems, enter } = await setUp(net)
    enter('ada')
    for (const text of ['away', 'wrong password']) {
      pool.failure = new Error(text)
      await net.run(100_000)
    }
    expect(problems).toEqual([expect.stringMatching(/away$/), expect.stringMatching(/password$/)])
  }))

test('without a listener, a failure is a warning of the process', () =>
  simulate({ seed: 1 }, async (net) => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    onTestFinished(() => warn.mockRestore())
    const { presence, pool, enter } = await setUp(net)
    presence.removeAllListeners('problem')
    pool.failure = new Error('away')
    enter('ada')
    await net.run(5_000)
    expect(warn.mock.calls).toMatchObject([[{ code: 'ROLLCALL_LAST_SEEN_QUERY', cause: pool.failure }]])
  }))

describe('a rejected row', () => {
  const guests = ({ key }: Row) => (key.startsWith('guest') ? '23503' : undefined)

  test('is tried again by each comparison, at the leave and at the next visit, and reported once a visit', () =>
    simulate({ seed: 1 }, async (net) => {
      const { pool, report, rows, problems, enter } = await setUp(net)
      pool.rejects = guests
      const tabs = ['guest1', 'ada', 'guest2'].map((key) => enter(key))
      await net.run(10_000)
      pool.attempts = 0
      report({ topic: 'room', key: 'guest1', online: true, at: 1, since: 1 })
      await net.run(180_000)
      // Three comparisons, each with three statements of its own. Then the batch, the search that fails here, and the two halves.
      expect([pool.attempts, [...rows.keys()][0]]).toEqual([3 * (3 + 4), 'ada'])
      tabs[0].close()
      await net.run(5_000)
      expect(problems).toEqual([
        expect.stringMatching(/LOST the row of "guest1" in "room" and 1 more .*bad 23503$/),
      ])
      enter('guest1')
      await net.run(5_000)
      expect(problems.slice(1)).toEqual([expect.stringMatching(/"guest1" in "room" is not saved/)])
      pool.rejects = () => undefined
      tabs[2].close()
      await net.run(5_000)
      expect(rows.get('guest2')).toMatchObject({ online: false })
      enter('guest2')
      await net.run(5_000)
      expect(rows.get('guest2')).toMatchObject({ online: true })
    }))

  test('is saved with its true time by the first comparison after the table is mended', () =>
    simulate({ seed: 1 }, async (net) => {
      const { pool, presence, rows, problems, enter } = await setUp(net)
      const times = new Map<string, number>()
      presence.on('status', ({ key, since }) => times.set(key, since))
      rows.set('guest stuck', { topic: 'room', key: 'guest stuck', online: true, at: 1, since: 1 })
      const early = enter('guest early')
      await net.run(5_000)
      pool.rejects = guests
      const [brief] = ['guest brief', 'guest staying'].map((key) => enter(key))
      await net.run(5_000)
      for (const tab of [early, brief]) tab.close()
      await net.run(60_000)
      problems.length = 0
      await net.run(120_000)
      pool.rejects = () => undefined
      await net.run(60_000)
      for (const [key, since] of times)
        expect(rows.get(key)).toMatchObject({
          online: key === 'guest staying',
          since: new Date(since).toJSON(),
        })
      expect([times.size, rows.get('guest stuck')!.online, problems]).toEqual([3, false, []])
    }))

  async function visit(
    net: Parameters<typeof setUp>[0],
    enter: (key: string) => Monitor,
    prefix: string,
    count: number,
  ) {
    const tabs = Array.from({ length: count }, (_, index) => enter(`${prefix}${index}`))
    await net.run(5_000)
    for (const tab of tabs) tab.close()
    await net.run(5_000)
  }

  test.each([
    [2_001, 1, 0, 2_001],
    [1, 57, 1, 1],
    [1, 61, 1, 0],
    [1, 61, 0, 1],
  ])(
    'of %i users who left %i minutes before the mend, with %i rows taken since, %i are saved',
    (count, minutes, taken, saved) =>
      simulate({ seed: 1 }, async (net) => {
        const { pool, rows, enter } = await setUp(net)
        pool.rejects = guests
        await visit(net, enter, 'guest', count)
        await net.run(minutes * 60_000)
        await visit(net, enter, 'user', taken)
        await net.run(60_000)
        pool.rejects = () => undefined
        enter('ada')
        await net.run(60_000)
        expect([...rows.keys()].filter((key) => key.startsWith('guest'))).toHaveLength(saved)
      }),
  )

  test('is saved behind many that stay rejected, of which a comparison tries two batches', () =>
    simulate({ seed: 1 }, async (net) => {
      const { pool, rows, enter } = await setUp(net)
      pool.rejects = () => '23514'
      await visit(net, enter, 'user', 1)
      await visit(net, enter, 'guest', 2_000)
      const tried = new Set()
      pool.rejects = (row) => (tried.add(row.key), guests(row))
      for (let minute = 0; minute < 3; minute++) {
        tried.clear()
        await net.run(60_000)
        expect(tried.size).toBeLessThanOrEqual(2_000)
      }
      expect([...rows.keys()]).toEqual(['user0'])
    }))

  test('is reported with the others of the same reason, also across topics', () =>
    simulate({ seed: 1 }, async (net) => {
      const { pool, presence, enter } = await setUp(net)
      const problems: string[] = []
      presence.on('problem', ({ topic, error }) => problems.push(`${topic}: ${error.message}`))
      pool.rejects = (row) => guests(row) ?? '22001'
      for (const topic of ['a', 'b', 'c']) enter('guest', topic)
      enter('long')
      await net.run(130_000)
      expect(problems).toEqual([
        expect.stringMatching(/^: .* 2 more .*23503$/),
        expect.stringMatching(/^room: .*22001$/),
      ])
    }))

  test('that would set a user offline is tried once by each comparison, and holds up no later visit', () =>
    simulate({ seed: 1 }, async (net) => {
      const { pool, rows, problems, enter } = await setUp(net)
      const stuck = { topic: 'room', key: 'guest', online: true, at: 1, since: 1 }
      rows.set('guest', stuck)
      pool.rejects = vi.fn(guests)
      await net.run(190_000)
      expect(vi.mocked(pool.rejects).mock.calls.filter(([{ key }]) => key === 'guest')).toHaveLength(3)
      expect(problems).toHaveLength(1)
      pool.rejects = () => undefined
      enter('guest')
      await net.run(5_000)
      expect(rows.get('guest')).not.toBe(stuck)
    }))

  test.each([true, false])(
    'is forgotten once its user has left without an event here (authoritative: %s)',
    (isAuthoritative) =>
      simulate({ seed: 1 }, async (net) => {
        const { pool, report, rows, enter } = await setUp(net)
        const asked = vi
          .spyOn(StatusReporter.prototype, 'isAuthoritative', 'get')
          .mockReturnValue(isAuthoritative)
        onTestFinished(() => asked.mockRestore())
        pool.rejects = guests
        const join = (key: string) => report({ topic: 'room', key, online: true, at: 1, since: 1 })
        enter('guest who stays')
        join('guest who left')
        await net.run(70_000)
        pool.rejects = () => undefined
        for (const key of ['guest who stays', 'guest who left']) join(key)
        await net.run(5_000)
        expect([...rows.keys()]).toEqual(['guest who left'])
      }),
  )
})

describe('the option topics', () => {
  test.each([[['room']], [(topic: string) => topic === 'room']])(
    '%s keeps events and comparisons from other topics',
    (topics) =>
      simulate({ seed: 1 }, async (net) => {
        const { pool, rows, enter } = await setUp(net, { topics })
        rows.set('old', { topic: 'typing:2', key: 'old', online: true, at: 1, since: 1 })
        enter('ada')
        enter('bob', 'typing:1')
        await net.run(70_000)
        expect(pool.writes).toEqual([['ada'], ['rollcall/last-seen']])
      }),
  )

  test.each([
    ['throws', () => JSON.parse('') as boolean],
    ['is async', () => Promise.reject(new Error('late'))],
  ])('a function that %s is reported once, and the other topics are saved', (_, fail) =>
    simulate({ seed: 1 }, async (net) => {
      const topics = (topic: string) => topic === 'room' || (fail() as boolean)
      const { pool, problems, enter } = await setUp(net, { topics })
      for (const topic of ['a', 'room', 'b']) enter('ada', topic)
      await net.run(70_000)
      expect(pool.writes).toEqual([['ada'], ['rollcall/last-seen']])
      expect(problems).toEqual([expect.stringMatching(/^ROLLCALL_INVALID_OPTION topics failed for "a"/)])
    }),
  )
})

describe('a stop', () => {
  async function stopWith(change: (pool: Awaited<ReturnType<typeof setUp>>['pool']) => unknown) {
    let result = {}
    await simulate({ seed: 1 }, async (net) => {
      const { node, pool, rows, problems, enter, saved } = await setUp(net)
      enter('ada')
      await net.run(5_000)
      change(pool)
      const startedAt = net.clock.now()
      let seconds = NaN
      void node.tracker
        .close()
        .then(saved)
        .then(() => (seconds = Math.round((net.clock.now() - startedAt) / 1_000)))
      await net.run(70_000)
      result = { seconds, isOnline: rows.get('ada')!.online, problem: problems.at(-1) }
    })
    return result as { seconds: number; problem: string }
  }

  test('waits for the last leaves', async () => {
    expect(await stopWith(() => undefined)).toEqual({ seconds: 0, isOnline: false, problem: undefined })
  })

  test('of a registry waits for them before after, without a call of saved', () =>
    simulate({ seed: 1 }, async (net) => {
      const { node, rows, enter } = await setUp(net)
      enter('ada')
      await net.run(5_000)
      const after = vi.fn(() => rows.get('ada')!.online)
      await net.settle(node.registry.shutdown({ after }))
      expect(after).toHaveReturnedWith(false)
    }))

  test('waits a minute for a database that is away, and says what is lost', async () => {
    const { seconds, problem } = await stopWith((pool) => (pool.failure = new Error('away')))
    expect([seconds, problem]).toEqual([60, expect.stringMatching(/^ROLLCALL_LAST_SEEN_LOST .*away$/)])
  })

  test.each([
    ['a missing table', { code: '42P01' }, 0],
    ['a missing grant', { code: '42501' }, 0],
    ['a missing schema', { code: '3F000' }, 0],
    ['a missing database', { code: '3D000' }, 0],
    ['a wrong password', { code: '28P01' }, 0],
    ['an ended client', { message: 'Client was closed and is not queryable' }, 0],
    ['an ended pool', { message: 'Cannot use a pool after calling end on the pool' }, 0],
    ['a database that starts', { code: '57P03' }, 60],
    ['a standby', { code: '25006' }, 60],
    ['an internal error', { code: 'XX042' }, 60],
  ])('with %s, %j, waits %i s', async (_, fields, waitS) => {
    const { seconds, problem } = await stopWith(
      (pool) => (pool.failure = Object.assign(new Error('no'), fields)),
    )
    expect([seconds, problem]).toEqual([waitS, expect.stringMatching(/^ROLLCALL_LAST_SEEN_LOST 1 row /)])
  })

  test('saves the rows if the table was created since the last attempt', () =>
    simulate({ seed: 1 }, async (net) => {
      const { node, pool, rows, enter, warnings } = await setUp(net)
      pool.failure = Object.assign(new Error('no table'), { code: '42P01' })
      enter('ada')
      await net.run(5_000)
      pool.failure = undefined
      await net.run(1_000)
      await net.settle(node.registry.shutdown())
      expect([rows.get('ada')!.online, warnings]).toEqual([false, []])
    }))

  test.each([
    ['is away', undefined, 8_500, /^2 rows of last seen are not saved: .*away$/],
    ['hangs', undefined, 8_500, /^2 rows of last seen are not saved: the database has not answered/],
    ['is away', 90_000, 91_500, /^2 rows/],
  ])(
    'whose database %s, with graceMs %s, begins after at %i ms, and logs the rows',
    (fault, graceMs, atMs, line) =>
      simulate({ seed: 1 }, async (net) => {
        const { node, pool, enter, warnings, problems } = await setUp(net)
        for (const key of ['ada', 'bob']) enter(key)
        await net.run(5_000)
        if (fault === 'hangs') pool.query = () => new Promise(() => undefined)
        else pool.failure = new Error('away')
        const startedAt = net.clock.now()
        const after = vi.fn(() => [Math.round(net.clock.now() - startedAt), [...warnings]])
        await net.settle(node.registry.shutdown({ graceMs, after }), 100_000)
        expect(after).toHaveReturnedWith([atMs, [expect.stringMatching(line)]])
        expect(problems.at(-1)).toMatch(/^ROLLCALL_LAST_SEEN_LOST 2 rows/)
      }),
  )

  test('writes rows during the drain, and after can give the last ones longer', () =>
    simulate({ seed: 1 }, async (net) => {
      const { node, pool, rows, enter, saved } = await setUp(net)
      node.registry.register({ name: 'Chat', version: '1.0.0' })
      const [tab] = ['ada', 'bob'].map((key) => enter(key))
      await net.run(5_000)
      const stopped = node.registry.shutdown({ after: saved })
      tab!.close()
      await net.run(1_000)
      expect(rows.get('ada')!.online).toBe(false)
      pool.failure = new Error('away')
      net.clock.setTimer(() => (pool.failure = undefined), 30_000)
      await net.settle(stopped, 60_000)
      expect(rows.get('bob')!.online).toBe(false)
    }))

  test('says what is lost if the pool was ended too early', async () => {
    const { seconds, problem } = await stopWith((pool) => (pool.ending = true))
    expect([seconds, problem]).toEqual([0, expect.stringMatching(/^ROLLCALL_LAST_SEEN_LOST /)])
  })
})

test.each(['', 'a.', 'a.b.c', 'a\0', '\0a', 'é'.repeat(32), 7, null])('refuses the table %j', (table) => {
  expect(() => lastSeenSchema({ table } as never)).toThrow(
    expect.objectContaining({ code: 'ROLLCALL_INVALID_OPTION' }),
  )
  expect(lastSeenSchema({ table: 'x'.repeat(63) })).toContain('x"')
})

test('a wrong argument is named, and starts nothing', () =>
  simulate({ seed: 1 }, async (net) => {
    const { presence, pool } = await setUp(net)
    const typo = { tabel: 'x' } as never
    for (const [call, message] of [
      [() => recordLastSeen(pool as never, pool), 'The presence is'],
      [() => recordLastSeen(presence, { connect() {} } as never), 'The pool is'],
      [() => recordLastSeen(presence, pool, { comparePeriodMs: 0 }), 'comparePeriodMs must'],
      [() => recordLastSeen(presence, pool, { topics: 'room' as never }), 'topics must'],
      [() => recordLastSeen(presence, pool, { topics: ['room', 7] as never }), 'topics must'],
      [() => recordLastSeen(presence, pool, typo), 'no option "tabel"'],
      [() => lastSeenSchema(typo), 'no option "tabel"'],
      [() => readLastSeen(pool, 'room', [], typo), 'no option "tabel"'],
      [() => readLastSeen(pool, 'room', 'ada'), 'The list of keys'],
      [() => readLastSeen(pool, 'rollcall/last-seen', []), 'The topic is'],
    ] as const)
      await expect(Promise.resolve().then<unknown>(call)).rejects.toThrow(message)
    await net.run(1_000)
    expect([presence.tracker.count('rollcall/presence/status'), pool.attempts]).toEqual([1, 0])
  }))
