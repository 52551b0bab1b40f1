import { describe, expect, test } from 'vitest'
import type { Write } from '../../../src/core/frame.ts'
import { writesSizeOf } from '../../../src/core/heap-size.ts'
import type { Json } from '../../../src/core/json.ts'
import { Replica } from '../../../src/core/replica.ts'
import { Leaves } from '../../../src/tracker/trust/leaves.ts'
import { VerifiedReplica } from '../../../src/tracker/trust/verified-replica.ts'
import type { AssembledFrame } from '../../../src/wire/chunk-assembler.ts'
import { hashWrites } from '../../../src/wire/writes.ts'
import { headOf, put } from '../../wire/arbitraries.ts'
import { Observer, RemoteNode } from '../observer.ts'

function create() {
  const replica = new Replica<Json>()
  const verified = new VerifiedReplica(replica)
  return {
    replica,
    verified,
    receive: ({ owner, frame, head }: AssembledFrame) => {
      const checked = verified.check(owner, frame, head, 'relay')
      return checked.kind === 'verified' ? verified.apply(owner, checked) : checked
    },
    /** Everything that the replica has of node a. */
    held: () => ({
      head: replica.head('a'),
      signed: verified.headOf('a'),
      entries: [...(replica.state('a')?.entries.values() ?? [])],
    }),
  }
}

/** Node a with the entries `one`, `two` and so on. */
function nodeWith(...keys: readonly string[]): RemoteNode {
  const node = new RemoteNode('a')
  for (const key of keys) node.join(key, { of: key })
  return node
}

/** The frame after a peer has changed its writes. The receiver hashes what it gets. */
const tampered = (sent: AssembledFrame, writes: readonly Write<Json>[]): AssembledFrame => ({
  ...sent,
  frame: { ...sent.frame, ...hashWrites(writes) },
})

describe('a frame whose entries the owner did not sign is a mismatch, and changes nothing', () => {
  const edits: [string, (writes: readonly Write<Json>[]) => readonly Write<Json>[]][] = [
    ['another meta', ([first, ...rest]) => [{ ...first, meta: 1 } as Write<Json>, ...rest]],
    ['another key', ([first, ...rest]) => [{ ...first, key: 'x' } as Write<Json>, ...rest]],
    ['another topic', ([first, ...rest]) => [{ ...first, topic: 'x' } as Write<Json>, ...rest]],
    ['a missing entry', ([, ...rest]) => rest],
    ['no entries', () => []],
    ['a further entry', (writes) => [...writes, put(6, { key: 'x' })]],
    ['another version', (writes) => [...writes.slice(0, -1), { ...writes.at(-1)!, version: 6 }]],
    ['another ref', ([first, ...rest]) => [{ ...first!, ref: 1 }, ...rest]],
  ]

  test.each(edits)('a snapshot of an unknown owner with %s', (_, edit) => {
    const { receive, held } = create()
    const node = nodeWith('zero', 'one', 'two', 'three')
    node.leave(1)
    const sent = node.sent(0)
    expect(receive(tampered(sent, edit(sent.frame.writes)))).toEqual({ kind: 'mismatch' })
    expect(held()).toEqual({ head: undefined, signed: undefined, entries: [] })
    expect(receive(sent).kind).toBe('applied')
  })

  test.each([
    ...edits,
    [
      'a removal that the owner did not write',
      (writes) => [{ kind: 'remove', version: 3, ref: 1 }, ...writes.slice(1)],
    ],
  ] satisfies typeof edits)('a delta with %s', (_, edit) => {
    const { receive, held } = create()
    const node = nodeWith('one', 'two')
    receive(node.sent(0))
    const before = held()
    for (const key of ['three', 'four', 'five']) node.join(key)
    const sent = node.sent(2)
    expect(receive(tampered(sent, edit(sent.frame.writes)))).toEqual({ kind: 'mismatch' })
    expect(held()).toEqual(before)
    expect(receive(sent).kind).toBe('applied')
    expect(held().entries).toHaveLength(5)
  })

  test('a delta without a removal', () => {
    const { receive, held } = create()
    const node = nodeWith('one', 'two')
    receive(node.sent(0))
    const before = held()
    node.leave(1)
    expect(receive(tampered(node.sent(2), []))).toEqual({ kind: 'mismatch' })
    expect(held()).toEqual(before)
  })
})

test('a delta that starts before the held version adds only what is new', () => {
  const { receive, held } = create()
  const node = nodeWith('one')
  receive(node.sent(0))
  node.join('two')
  receive(node.sent(1))
  node.join('three')
  expect(receive(node.sent(1)).kind).toBe('applied')
  expect(held().entries.map(({ key }) => key)).toEqual(['one', 'two', 'three'])
})

describe('an owner that signed two states of one version', () => {
  /** The held state is the first one. The second one was signed later. */
  function withTwoStates() {
    const node = create()
    const [first, second] = [nodeWith('same', 'old'), nodeWith('same', 'new')]
    first.beat()
    for (let beat = 0; beat < 2; beat++) second.beat()
    node.receive(first.sent(0))
    return { ...node, first, second }
  }

  test('is diverged after its later head, until a snapshot of the same version repairs it', () => {
    const { verified, receive, held, second } = withTwoStates()
    const [same, old] = held().entries
    expect(verified.isDiverged('a')).toBe(false)
    verified.compare('a', second.head(0).head)
    expect(verified.isDiverged('a')).toBe(true)
    expect(held().entries).toEqual([same, old])
    const received = receive(second.sent(0))
    const entry = { ...old, key: 'new', meta: { of: 'new' } }
    // An entry that is the same in both states is no update.
    expect(received).toEqual({
      kind: 'applied',
      change: { joins: [entry], leaves: [old], updates: [] },
    })
    expect(held()).toMatchObject({ signed: second.head(0).head, entries: [same, entry] })
    expect(held().entries[0]).toBe(same)
    expect(verified.isDiverged('a')).toBe(false)
  })

  test('is diverged after a delta that does not fit, and a snapshot repairs it', () => {
    const { verified, receive, held, second } = withTwoStates()
    second.join('more')
    expect(receive(second.sent(2))).toEqual({ kind: 'mismatch' })
    expect(verified.isDiverged('a')).toBe(true)
    expect(receive(second.sent(0)).kind).toBe('applied')
    expect(held().entries.map(({ key }) => key)).toEqual(['same', 'new', 'more'])
    expect(verified.isDiverged('a')).toBe(false)
  })

  test('never goes back to the older state', () => {
    const { verified, receive, held, first, second } = withTwoStates()
    verified.compare('a', second.head(0).head)
    receive(second.sent(0))
    const repaired = held()
    verified.compare('a', first.head(0).head)
    expect(verified.isDiverged('a')).toBe(false)
    expect(receive(first.sent(0)).kind).toBe('stale')
    // A wrong delta makes the owner seem diverged. Even then, the old snapshot does not replace the newer state.
    second.join('more')
    receive(tampered(second.sent(2), []))
    expect(verified.isDiverged('a')).toBe(true)
    expect(receive(first.sent(0)).kind).toBe('stale')
    expect(held()).toEqual(repaired)
  })
})

test('an older head changes nothing, and a later beat of the same state is kept', () => {
  const { verified, receive, held } = create()
  const node = nodeWith('one')
  const old = node.sent(0)
  node.join('two')
  node.beat()
  receive(node.sent(0))
  const before = held()
  verified.compare('a', old.head)
  expect(receive(old).kind).toBe('stale')
  expect(held()).toEqual(before)
  expect(verified.isDiverged('a')).toBe(false)
  node.beat()
  const { head } = node.head(0)
  verified.compare('a', head)
  expect(verified.headOf('a')).toBe(head)
  verified.forget('a')
  expect(held()).toEqual({ head: undefined, signed: undefined, entries: [] })
})

test('after each frame, an owner takes the memory of its live entries', () => {
  const { holdings, budget } = new Observer('b').known
  const receive = (from: number, writes: readonly Write<Json>[], live = writes): void => {
    const frame = { incarnation: 1, from, to: writes.at(-1)?.version ?? 0, ...hashWrites(writes) }
    const { digest } = Leaves.of(hashWrites(live))
    expect(holdings.receive('a', frame, headOf(frame, { digest }), 'relay').kind).toBe('applied')
    expect([holdings.sizeOf('a'), budget.used]).toEqual([writesSizeOf(live), writesSizeOf(live)])
  }
  receive(0, [put(1), put(2), put(3), put(4)])
  const moved = put(5, { ref: 2, key: 'other' })
  const updated = put(6, { ref: 3, key: 'key3', meta: ['x'.repeat(99), {}] })
  const changes = [moved, updated, put(7)]
  receive(4, [...changes, { kind: 'remove', version: 8, ref: 4 }], [put(1), ...changes])
  receive(0, [put(9)])
})
