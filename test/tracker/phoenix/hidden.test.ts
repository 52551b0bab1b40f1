import { describe, expect, test } from 'vitest'
import { Observer, PERIODS, RemoteNode } from '../observer.ts'

const DOWN_AFTER_MS = PERIODS.downPeriodMs + 1

/** Creates node C. It has seen A up with the entry `alice`, and then down because of its silence. */
async function downAtC() {
  const c = new Observer('c')
  const a = new RemoteNode('a')
  const alice = a.join('alice')
  c.entries.receiveBeat('a', 'a', a.beat(0))
  expect(c.reported()).toEqual(['node_up a', '+alice'])
  await c.clock.advance(DOWN_AFTER_MS)
  c.members.judge(c.clock.now())
  expect(c.reported()).toEqual(['-alice', 'node_down a silent', 'isolated'])
  expect(c.list()).toEqual([])
  return { c, a, alice }
}

describe('a node that is down', () => {
  test('unlike Phoenix: its new entries are reported when it is up again', async () => {
    const { c, a } = await downAtC()
    a.beat()
    a.join('bob')
    // B heard A later than C did, but more than `downPeriodMs` ago.
    expect(c.reconciler.compareHeads('b', [a.head(DOWN_AFTER_MS)]).wants).toEqual([
      { owner: 'a', incarnation: 10, version: 1 },
    ])
    c.receiveFrame('b', a.sent(1))
    expect(c.reported()).toEqual([])
    expect(c.list()).toEqual([])
    expect(c.known.replica.state('a')?.entries.size).toBe(2)
    await c.meet(a)
    expect(c.reported()).toEqual(['node_up a', '+alice', '+bob'])
    expect(c.list()).toEqual(['alice', 'bob'])
  })

  test('unlike Phoenix: its removed entries do not appear again', async () => {
    const { c, a, alice } = await downAtC()
    a.join('bob')
    a.leave(alice)
    a.beat()
    c.reconciler.compareHeads('b', [a.head(DOWN_AFTER_MS)])
    c.receiveFrame('b', a.sent(1))
    expect(c.reported()).toEqual([])
    await c.meet(a)
    expect(c.reported()).toEqual(['node_up a', '+bob'])
  })

  test.each([true, false])(
    'unlike Phoenix: after a sync with a peer that heard it recently, it is dialled (alive: %s)',
    async (isAlive) => {
      const { c, a } = await downAtC()
      if (isAlive) c.transport.alive.add('a')
      a.join('bob')
      a.beat()
      const { wants } = c.reconciler.compareHeads('b', [a.head(100)])
      expect(wants).toHaveLength(1)
      expect(c.reported()).toEqual([])
      c.receiveFrame('b', a.sent(1))
      await c.clock.advance(0)
      // A later process with the same id may have answered the dial. So C first syncs with A itself.
      expect(c.reported()).toEqual([])
      expect(c.behind).toEqual(isAlive ? [['a', 'a']] : [])
      if (isAlive) c.reconciler.compareHeads('a', [a.head(0)])
      expect(c.reported()).toEqual(isAlive ? ['node_up a', '+alice', '+bob'] : [])
    },
  )

  test('it stays down if a peer knows no newer beat of it', async () => {
    const { c, a } = await downAtC()
    expect(c.reconciler.compareHeads('b', [a.head(0, { beat: 1 })]).wants).toEqual([])
    expect(c.reported()).toEqual([])
    expect(c.known.directory.all()).toMatchObject([
      { id: 'c' },
      { id: 'a', status: 'down', reason: 'silent' },
    ])
  })

  test('unlike Phoenix: it is neither offered nor sent to peers', async () => {
    const { c, a } = await downAtC()
    const want = { owner: 'a', incarnation: 0, version: 0 }
    expect(c.reconciler.heads().map(({ owner }) => owner)).toEqual(['c'])
    expect(c.reconciler.frameFor(want)).toBeUndefined()
    expect(c.reconciler.frameFor({ ...want, owner: 'nobody' })).toBeUndefined()
    await c.meet(a)
    expect(c.reconciler.heads().map(({ owner }) => owner)).toEqual(['c', 'a'])
    expect(c.reconciler.frameFor(want)).toMatchObject({
      owner: 'a',
      frame: { from: 0, to: 1, writes: [{ key: 'alice' }] },
      head: a.head(0).head,
    })
  })

  test.each(['a', 'b'])(
    'a beat that %s delivered does not bring it up before an answer and a sync, because gossip may deliver old beats',
    async (via) => {
      const { c, a, alice } = await downAtC()
      const replayed = a.beat()
      a.leave(alice)
      a.join('bob')
      c.answersPings.add('a')
      c.entries.receiveBeat('a', via, replayed)
      await c.clock.advance(0)
      expect(c.reported()).toEqual([])
      expect(c.behind).toEqual([['a', via]])
      expect(c.known.isBehind('a')).toBe(true)
      c.reconciler.compareHeads(via, [a.head(0)])
      c.receiveFrame(via, a.sent(1))
      expect(c.reported()).toEqual(['node_up a', '+bob'])
      expect(c.known.isBehind('a')).toBe(false)
    },
  )

  test('it stays hidden until its missing writes have arrived', async () => {
    const { c, a, alice } = await downAtC()
    a.leave(alice)
    a.join('bob')
    c.entries.receiveBeat('a', 'a', a.beat())
    expect(c.behind).toEqual([['a', 'a']])
    await c.meet(a)
    expect(c.reported()).toEqual([])
    c.receiveFrame('a', a.sent(1))
    await c.clock.advance(0)
    expect(c.reported()).toEqual(['node_up a', '+bob'])
  })
})

describe('an older incarnation', () => {
  test('J4 (unlike Phoenix): its late messages are ignored', async () => {
    const c = new Observer('c')
    const old = new RemoteNode('a', 10)
    old.join('old')
    const late = old.beat(0)
    const current = new RemoteNode('a', 11)
    current.join('living')
    c.entries.receiveBeat('a', 'a', current.beat(0))
    expect(c.reported()).toEqual(['node_up a', '+living'])
    c.entries.receiveBeat('a', 'b', late)
    c.entries.receiveBeat('a', 'b', old.goodbye())
    c.reconciler.receiveLater([{ owner: 'a', head: old.goodbye().head }])
    expect(c.reconciler.compareHeads('b', [old.head(0)])).toEqual({ wants: [], later: [] })
    c.receiveFrame('b', old.sent(0))
    await c.clock.advance(PERIODS.downPeriodMs)
    c.members.judge(c.clock.now())
    expect(c.reported()).toEqual([])
    expect(c.list()).toEqual(['living'])
    expect(c.known.directory.all()[1]).toMatchObject({ id: 'a', status: 'up', incarnation: 11 })
  })

  test('all its entries leave before those of the new incarnation join', () => {
    const c = new Observer('c')
    const old = new RemoteNode('a', 10)
    old.join('same')
    c.entries.receiveBeat('a', 'a', old.beat(0))
    const current = new RemoteNode('a', 11)
    current.join('same')
    c.reported()
    c.entries.receiveBeat('a', 'a', current.beat(0))
    expect(c.reported()).toEqual(['-same', 'node_down a replaced', 'node_up a', '+same'])
    expect(c.known.replica.getByKey('lobby', 'same')).toMatchObject([{ incarnation: 11 }])
  })

  test('it is purged at once by a goodbye, and never comes back', () => {
    const c = new Observer('c')
    const a = new RemoteNode('a')
    a.join('alice')
    const first = a.beat(0)
    c.entries.receiveBeat('a', 'a', first)
    c.reported()
    const goodbye = a.goodbye()
    c.entries.receiveBeat('a', 'a', goodbye)
    expect(c.reported()).toEqual(['-alice', 'node_down a left', 'node_purged a'])
    expect(c.known.directory.all()).toHaveLength(1)
    expect(c.transport.calls).toEqual(['forget a'])
    c.entries.receiveBeat('a', 'b', first)
    c.entries.receiveBeat('a', 'b', a.beat(0))
    expect(c.reconciler.compareHeads('b', [a.head(0)])).toEqual({
      wants: [],
      later: [{ owner: 'a', head: goodbye.head }],
    })
    expect(c.reported()).toEqual([])
    expect([...c.known.replica.owners()]).toEqual(['c'])
  })
})
