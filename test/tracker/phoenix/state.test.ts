import { describe, expect, test } from 'vitest'
import type { Frame } from '../../../src/core/frame.ts'
import { OwnerState } from '../../../src/core/owner-state.ts'
import { meet, Node, NOTHING } from './replica.ts'

const keys = (frame: Frame<string>): string[] =>
  frame.writes.map((write) => (write.kind === 'put' ? write.key : `-${write.ref}`))

test('an empty replica has an empty frame', () => {
  const a = new Node('a')
  expect(a.frameFor(new Node('b'))).toEqual({ incarnation: 1, from: 0, to: 0, writes: [] })
  expect(a.replica.topics()).toEqual([])
})

test('an entry is listed until it is removed', () => {
  const a = new Node('a')
  a.join('john')
  expect(a.list()).toEqual(['john'])
  expect(a.leave('john').leaves.map(({ key }) => key)).toEqual(['john'])
  expect(a.list()).toEqual([])
  expect(a.replica.topics()).toEqual([])
})

describe('two nodes that know each other', () => {
  function pair() {
    const [a, b] = meet(new Node('a'), new Node('b'))
    a.join('alice')
    b.join('bob')
    return { a, b }
  }

  test('a sync brings the entries of the other node, and reports only these', () => {
    const { a, b } = pair()
    expect(a.sync(b)).toEqual({ ...NOTHING, joins: ['bob'] })
    expect(a.list()).toEqual(['alice', 'bob'])
    expect(b.list()).toEqual(['bob'])
  })

  test('a repeated sync changes and reports nothing', () => {
    const { a, b } = pair()
    a.sync(b)
    const contents = a.contents()
    expect(a.sync(b)).toEqual(NOTHING)
    expect(a.contents()).toEqual(contents)
    expect(a.frameFor(b, b).writes).toEqual([])
    expect(b.sync(a)).toEqual({ ...NOTHING, joins: ['alice'] })
    expect(b.sync(a)).toEqual(NOTHING)
  })

  test('a repeated frame is stale, and changes nothing', () => {
    const { a, b } = pair()
    const frame = b.frameFor(a)
    expect(a.replica.receive('b', frame).kind).toBe('applied')
    const contents = a.contents()
    expect(a.replica.receive('b', frame)).toEqual({ kind: 'stale' })
    expect(a.contents()).toEqual(contents)
    for (const [index, [, , entries]] of a.contents().entries()) {
      entries.forEach((entry, at) => expect(entry).toBe(contents[index]?.[2][at]))
    }
  })

  test('a removal removes only this entry, on both nodes', () => {
    const { a, b } = pair()
    a.join('anna')
    b.sync(a)
    a.leave('alice')
    expect([...(a.replica.state('a')?.entries.values() ?? [])].map(({ key }) => key)).toEqual(['anna'])
    expect(b.sync(a)).toEqual({ ...NOTHING, leaves: ['alice'] })
    expect(b.list()).toEqual(['anna', 'bob'])
    const contents = b.contents()
    expect(b.sync(a)).toEqual(NOTHING)
    expect(b.contents()).toEqual(contents)
  })

  test('a later entry arrives by the next sync, and both nodes end with the same entries and versions', () => {
    const { a, b } = pair()
    a.sync(b)
    b.sync(a)
    b.join('carol')
    expect(a.sync(b)).toEqual({ ...NOTHING, joins: ['carol'] })
    expect(a.sync(b)).toEqual(NOTHING)
    const all = (node: Node) => node.replica.list('lobby').sort((x, y) => (x.key < y.key ? -1 : 1))
    expect(all(a)).toEqual(all(b))
    expect(a.list()).toEqual(['alice', 'bob', 'carol'])
  })

  test('unlike Phoenix: an update is reported as one update, not as a leave and a join', () => {
    const { a, b } = pair()
    b.join('carol', 'first')
    a.sync(b)
    const ref = b.refOf('carol')
    b.update('carol', 'second')
    expect(a.sync(b)).toEqual({ ...NOTHING, updates: ['carol'] })
    expect(a.sync(b)).toEqual(NOTHING)
    expect(a.replica.getByKey('lobby', 'carol')).toMatchObject([{ ref, meta: 'second' }])
    expect(a.replica.state('b')?.entries.size).toBe(2)
  })

  test('new entries of a hidden node are kept, and appear when it is shown again', () => {
    const { a, b } = pair()
    a.sync(b)
    a.join('carol')
    a.leave('alice')
    a.join('david')
    expect(a.replica.hide('b').map(({ key }) => key)).toEqual(['bob'])
    expect(a.list()).toEqual(['carol', 'david'])
    b.join('beth')
    expect(a.sync(b)).toEqual(NOTHING)
    expect(a.list()).toEqual(['carol', 'david'])
    expect(a.replica.show('b').map(({ key }) => key)).toEqual(['bob', 'beth'])
    expect(a.list()).toEqual(['beth', 'bob', 'carol', 'david'])
  })
})

test('unlike Phoenix: an entry is found by its ref, which is the version of its first write', () => {
  const a = new Node('a')
  expect(a.replica.state('a')?.entries.size).toBe(0)
  const ref = a.join('alice', 'meta')
  expect(ref).toBe(1)
  expect(a.replica.state('a')?.entries.get(ref)).toEqual({
    node: 'a',
    incarnation: 1,
    ref,
    version: 1,
    topic: 'lobby',
    key: 'alice',
    meta: 'meta',
  })
  expect(a.replica.state('a')?.entries.get(ref + 1)).toBeUndefined()
  expect(a.replica.state('b')).toBeUndefined()
})

test('getByKey returns all entries with this topic and key', () => {
  const a = new Node('a')
  a.join('alice', 'one')
  a.join('alice', 'two')
  expect(a.replica.getByKey('lobby', 'alice').map(({ meta }) => meta)).toEqual(['one', 'two'])
  expect(a.replica.getByKey('lobby', 'bob')).toEqual([])
  expect(a.replica.getByKey('hall', 'alice')).toEqual([])
})

test('a topic lists the entries of all visible nodes', () => {
  const [a, b, c] = meet(new Node('a'), new Node('b'), new Node('c'))
  for (const node of [a, b, c]) {
    expect([a, b, c].map(({ id }) => node.replica.head(id))).toEqual(
      Array(3).fill({ incarnation: 1, version: 0 }),
    )
  }
  a.join('a1')
  a.join('a2')
  b.join('b1')
  c.join('c1')
  expect(a.list()).toEqual(['a1', 'a2'])
  a.sync(b)
  a.sync(c)
  expect(a.list()).toEqual(['a1', 'a2', 'b1', 'c1'])
  a.replica.hide('b')
  expect(a.list()).toEqual(['a1', 'a2', 'c1'])
  a.replica.hide('c')
  expect(a.list()).toEqual(['a1', 'a2'])
  expect(a.list('hall')).toEqual([])
})

test('unlike Phoenix: entries of a hidden node do not return after it was forgotten', () => {
  const [a, b] = meet(new Node('a'), new Node('b'))
  a.join('alice')
  b.join('bob')
  b.sync(a)
  b.replica.hide('a')
  expect(b.list()).toEqual(['bob'])
  expect(b.replica.getByKey('lobby', 'alice')).toEqual([])
  expect(b.replica.state('a')?.entries.size).toBe(1)
  expect(b.replica.forget('a')).toEqual([])
  expect([...b.replica.owners()]).toEqual(['b'])
  expect(b.replica.show('a')).toEqual([])
  // A delta that continues the forgotten writes is a gap.
  const known = a.writer.version
  a.join('anna')
  const delta = a.replica.state('a')!.frameSince({ incarnation: 1, version: known })
  expect(delta.from).toBe(known)
  expect(b.replica.receive('a', delta)).toEqual({ kind: 'gap', have: 0 })
  expect(b.list()).toEqual(['bob'])
  b.show(a)
  expect(b.list()).toEqual(['bob'])
})

describe('deltas', () => {
  test('a delta brings the changes since the last one, even if the two overlap', () => {
    const [a, b] = meet(new Node('a'), new Node('b'))
    a.join('alice')
    const first = a.frameFor(b)
    expect(b.replica.receive('a', first)).toMatchObject({ change: { joins: [{ key: 'alice' }], leaves: [] } })
    expect(b.replica.head('a')).toEqual({ incarnation: 1, version: 1 })
    const sinceFirst = { incarnation: 1, version: 1 }
    a.leave('alice')
    expect(b.replica.receive('a', a.replica.state('a')!.frameSince(sinceFirst))).toMatchObject({
      change: { joins: [], leaves: [{ key: 'alice' }] },
    })
    expect(b.replica.head('a')?.version).toBe(2)
    a.join('alice')
    const overlapping = {
      incarnation: 1,
      from: 1,
      to: 3,
      writes: [
        { kind: 'remove', version: 2, ref: 1 },
        { kind: 'put', version: 3, ref: 3, topic: 'lobby', key: 'alice', meta: '' },
      ],
    } as const satisfies Frame<string>
    expect(b.replica.receive('a', overlapping)).toMatchObject({
      kind: 'applied',
      change: { joins: [{ key: 'alice', ref: 3 }], leaves: [], updates: [] },
    })
    expect(b.replica.head('a')?.version).toBe(3)
    // Only the entry and a short log are kept. Phoenix also keeps a cloud of old versions.
    expect(b.replica.state('a')?.entries.size).toBe(1)
    expect(b.replica.state('a')?.logLength).toBeLessThanOrEqual(3)
  })

  test('unlike Phoenix: a delta that does not follow the last one is a gap, and is not applied', () => {
    const a = new Node('a')
    for (const key of ['one', 'two', 'three']) a.join(key)
    const part = (from: number, to: number): Frame<string> => ({
      incarnation: 1,
      from,
      to,
      writes: a.replica
        .state('a')!
        .frameSince({ incarnation: 1, version: from })
        .writes.filter(({ version }) => version > from && version <= to),
    })
    const [b] = meet(new Node('b'), a)
    expect(b.replica.receive('a', part(2, 3))).toEqual({ kind: 'gap', have: 0 })
    expect(b.list()).toEqual([])
    expect(b.replica.receive('a', part(0, 1)).kind).toBe('applied')
    expect(b.replica.receive('a', part(2, 3))).toEqual({ kind: 'gap', have: 1 })
    expect(b.list()).toEqual(['one'])
    expect(b.replica.receive('a', part(1, 2)).kind).toBe('applied')
    expect(b.replica.receive('a', part(2, 3)).kind).toBe('applied')
    expect(b.list()).toEqual(['one', 'three', 'two'])
  })

  test('unlike Phoenix: a frame has only writes of the wanted owner', () => {
    const [a, b, c] = meet(new Node('a'), new Node('b'), new Node('c'))
    a.join('alice')
    b.join('bob')
    a.sync(b)
    expect(keys(a.frameFor(c))).toEqual(['alice'])
    expect(keys(a.frameFor(c, b))).toEqual(['bob'])
    expect(() => b.frameFor(c, new Node('z'))).toThrow('b has no entries of z')
  })

  test('unlike Phoenix: a frame changes only the entries of its owner', () => {
    const [a, b, c] = meet(new Node('a'), new Node('b'), new Node('c'))
    for (const node of [a, b]) for (const n of [1, 2]) node.join(`${node.id}${n}`)
    c.replica.receive('a', a.frameFor(c))
    expect(c.replica.head('b')).toEqual({ incarnation: 1, version: 0 })
    c.replica.receive('b', b.frameFor(c))
    expect(c.list()).toEqual(['a1', 'a2', 'b1', 'b2'])
    expect(['a', 'b'].map((id) => c.replica.head(id)?.version)).toEqual([2, 2])
  })

  test('unlike Phoenix: two owners can use the same topic and key, and each changes only its own entry', () => {
    const arrivals: ((c: Node, a: Node, b: Node) => void)[] = [
      (c, a, b) => {
        c.sync(a)
        c.sync(b)
      },
      (c, a, b) => {
        c.sync(b)
        c.sync(a)
      },
    ]
    for (const arrive of arrivals) {
      const [a, b, c] = meet(new Node('a'), new Node('b'), new Node('c'))
      // Both owners made the same writes, so their refs and versions are equal.
      expect(a.join('shared', 'of a')).toBe(b.join('shared', 'of b'))
      arrive(c, a, b)
      expect(
        c.replica
          .getByKey('lobby', 'shared')
          .map(({ meta }) => meta)
          .sort(),
      ).toEqual(['of a', 'of b'])
      b.leave('shared')
      expect(c.sync(b)).toEqual({ ...NOTHING, leaves: ['shared'] })
      expect(c.replica.getByKey('lobby', 'shared')).toMatchObject([{ node: 'a', meta: 'of a' }])
      a.sync(b)
      expect(a.replica.getByKey('lobby', 'shared')).toMatchObject([{ node: 'a' }])
      a.update('shared', 'of a again')
      c.sync(a)
      expect(c.replica.getByKey('lobby', 'shared')).toMatchObject([{ node: 'a', meta: 'of a again' }])
    }
  })

  test('unlike Phoenix: a repeated delta is stale', () => {
    const [a, b] = meet(new Node('a'), new Node('b'))
    a.join('alice')
    b.sync(a)
    a.join('anna')
    const delta = a.frameFor(b)
    expect(delta.from).toBe(1)
    expect(b.replica.receive('a', delta).kind).toBe('applied')
    expect(b.replica.receive('a', delta)).toEqual({ kind: 'stale' })
    expect(b.list()).toEqual(['alice', 'anna'])
    expect(a.replica.state('a')!.frameSince({ incarnation: 1, version: 1 })).toEqual(delta)
  })

  test('unlike Phoenix: a delta with an entry that was removed again has only its removal', () => {
    const a = new Node('a')
    for (const key of ['l1', 'l2', 'l3', 'private', 'l4', 'l5']) a.join(key)
    const state = a.replica.state('a')!
    const readers = [3, 4, 5, 6].map((version) => {
      const reader = new OwnerState<string>('a', 100)
      const writes = state.frameSince({ incarnation: 0, version: 0 }).writes.slice(0, version)
      reader.receive({ incarnation: 1, from: 0, to: version, writes })
      return reader
    })
    a.leave('private')
    const delta = state.frameSince({ incarnation: 1, version: 3 })
    expect(keys(delta)).toEqual(['l4', 'l5', `-${a.refOf('private')}`])
    for (const reader of readers) {
      expect(reader.receive(delta).kind).toBe('applied')
      expect([...reader.entries.values()].map(({ key }) => key)).toEqual(['l1', 'l2', 'l3', 'l4', 'l5'])
    }
  })
})

test('an old snapshot that arrives after a newer delta is stale', () => {
  const [a, b, c] = meet(new Node('a'), new Node('b'), new Node('c'))
  a.join('alice', 'v1')
  b.sync(a)
  c.sync(a)
  a.update('alice', 'v2')
  a.update('alice', 'v3')
  c.sync(a)
  const late = b.replica.state('a')!.frameSince({ incarnation: 0, version: 0 })
  expect(late).toMatchObject({ from: 0, to: 1, writes: [{ meta: 'v1' }] })
  expect(c.replica.receive('a', late)).toEqual({ kind: 'stale' })
  expect(c.replica.getByKey('lobby', 'alice')).toMatchObject([{ meta: 'v3' }])
  a.leave('alice')
  c.sync(a)
  expect(c.replica.receive('a', late)).toEqual({ kind: 'stale' })
  expect(c.list()).toEqual([])
  expect(b.sync(c)).toEqual({ ...NOTHING, leaves: ['alice'] })
})
