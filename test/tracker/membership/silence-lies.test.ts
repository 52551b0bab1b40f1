import { expect, test } from 'vitest'
import { Observer, PERIODS, RemoteNode } from '../observer.ts'

/** Creates node b with one entry, after its first beat. Its next heartbeat is due much later. */
function quietNode(incarnation?: number): RemoteNode {
  const b = new RemoteNode('b', incarnation)
  b.join('entry')
  b.beat(0)
  return b
}

test.each([PERIODS.downPeriodMs + 1, PERIODS.permdownPeriodMs, PERIODS.permdownPeriodMs + 1])(
  'a peer that falsely reports a node as silent for %d ms does not hide it from a new node',
  (silentMs) => {
    const a = new Observer('a')
    const b = quietNode()
    a.reconciler.compareHeads('liar', [b.head(silentMs)])
    a.reconciler.compareHeads('honest', [b.head(10)])
    a.receiveFrame('honest', b.sent(0))
    expect(a.list()).toEqual(['entry'])
    // Once it is up, only a newer beat counts.
    a.reconciler.compareHeads('liar', [b.head(0)])
    expect(a.known.directory.silenceOf('b')).toBe(10)
  },
)

test('a peer that falsely reports a restarted node as silent does not make others purge it', () => {
  const a = new Observer('a')
  a.entries.receiveBeat('b', 'b', quietNode(10).beat(0))
  const b = quietNode(11)
  a.reconciler.compareHeads('liar', [b.head(PERIODS.permdownPeriodMs + 1)])
  a.members.judge(a.clock.now())
  a.reconciler.compareHeads('b', [b.head(0)])
  a.receiveFrame('b', b.sent(0))
  expect(a.list()).toEqual(['entry'])
  expect(a.known.membership.get('b')?.lastBeat.incarnation).toBe(11)
})
