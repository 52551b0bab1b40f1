import { expect, test } from 'vitest'
import type { SignedHead } from '../../../src/core/frame.ts'
import { codeOf } from '../../wire/codes.ts'
import { Observer, RemoteNode } from '../observer.ts'

/** The same head, but with the signature of another one. */
const unsigned = (head: SignedHead): SignedHead => ({
  ...head,
  signature: new RemoteNode('other').head(0).head.signature,
})

function nodeWith(key: string, incarnation?: number): RemoteNode {
  const node = new RemoteNode('b', incarnation)
  node.join(key)
  return node
}

test('J7: a frame is refused if the owner did not sign its head, even if a signed head was offered before', () => {
  const a = new Observer('a')
  const [real, forged] = [nodeWith('real'), nodeWith('forged')]
  for (const node of [real, forged]) node.beat()
  expect(a.reconciler.compareHeads('liar', [real.head(0)]).wants).toHaveLength(1)
  const frame = forged.sent(0)
  const code = codeOf(() => a.receiveFrame('liar', { ...frame, head: unsigned(frame.head) }))
  expect(code).toBe('ROLLCALL_FRAME_INVALID')
  expect(a.list()).toEqual([])
})

test('a node does not pass on an owner whose last head has no valid signature, even if it offered the owner before', () => {
  const a = new Observer('a')
  const b = nodeWith('entry')
  const wanted = { owner: 'b', incarnation: 0, version: 0 }
  a.entries.receiveBeat('b', 'b', b.beat(0))
  expect(a.reconciler.heads().map(({ owner }) => owner)).toEqual(['a', 'b'])
  expect(a.reconciler.frameFor(wanted)).toBeDefined()
  const beat = b.beat()
  a.entries.receiveBeat('b', 'b', { ...beat, head: unsigned(beat.head) })
  expect(a.reconciler.frameFor(wanted)).toBeUndefined()
  expect(a.reconciler.heads().map(({ owner }) => owner)).toEqual(['a'])
})

test('a published head without a valid signature is no proof that an earlier incarnation is over', () => {
  const a = new Observer('a')
  const [older, newer] = [nodeWith('older', 10), nodeWith('newer', 11)]
  const beat = newer.beat(0)
  a.entries.receiveBeat('b', 'b', { ...beat, head: unsigned(beat.head) })
  expect(a.reconciler.compareHeads('b', [older.head(0)]).later).toEqual([])
  a.entries.receiveBeat('b', 'b', newer.beat())
  expect(a.reconciler.compareHeads('b', [older.head(0)]).later).toMatchObject([{ head: { incarnation: 11 } }])
})
