import { expect, test } from 'vitest'
import { Observer, RemoteNode } from '../observer.ts'

/** Two states that node b signed for the same version. */
function twoHistories(): [RemoteNode, RemoteNode] {
  return ['one', 'other'].map((key) => {
    const b = new RemoteNode('b')
    b.join(key)
    return b
  }) as [RemoteNode, RemoteNode]
}

test('if the head of a beat does not sign its entries, the owner is blamed, not the node that delivers the beat', () => {
  const a = new Observer('a')
  const [one, other] = twoHistories()
  a.entries.receiveBeat('b', 'relay', { ...one.beat(0), ...other.frame(0) })
  expect(a.reported()).toEqual(['rejected b ROLLCALL_FRAME_INVALID'])
})

test('a node that passes on the later writes of an owner with two histories is not blamed', () => {
  const a = new Observer('a')
  const [one, other] = twoHistories()
  a.entries.receiveBeat('b', 'b', one.beat(0))
  other.join('later')
  for (let beat = 1; beat <= 2; beat++) other.beat()
  a.reported()
  a.reconciler.compareHeads('relay', [other.head(0)])
  a.receiveFrame('relay', other.sent(1))
  expect(a.reported()).toEqual([])
  // Node a then asks for a snapshot, because the delta did not fit.
  expect(a.reconciler.compareHeads('relay', [other.head(0)]).wants).toMatchObject([{ version: 0 }])
  a.receiveFrame('relay', other.sent(0))
  expect(a.list()).toEqual(['later', 'other'])
})

test('a node that sends a snapshot which the owner did not sign is blamed', () => {
  const a = new Observer('a')
  const [one, other] = twoHistories()
  one.beat()
  a.reconciler.compareHeads('liar', [one.head(0)])
  a.receiveFrame('liar', { ...one.sent(0), frame: other.frame(0) })
  expect(a.reported()).toEqual(['rejected liar ROLLCALL_FRAME_INVALID'])
})
