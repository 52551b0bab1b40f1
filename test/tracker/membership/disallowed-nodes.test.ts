import { expect, test } from 'vitest'
import { Observer, RemoteNode } from '../observer.ts'

/** Node a. It knows b and c, and b is not allowed any more. */
function withDisallowedNode(accessVersion: number | undefined): Observer {
  const a = new Observer('a')
  a.transport.accessVersion = accessVersion
  for (const id of ['b', 'c']) a.entries.receiveBeat(id, id, new RemoteNode(id).beat(0))
  a.members.judge(a.clock.now())
  a.reported()
  a.transport.disallowed.add('b')
  a.members.judge(a.clock.now())
  return a
}

test('a node that is no longer allowed is removed at the next tick', () => {
  expect(withDisallowedNode(undefined).reported()).toEqual(['node_down b disallowed', 'node_purged b'])
})

test('if the transport has an accessVersion, nodes are removed only after it has changed', () => {
  const a = withDisallowedNode(1)
  expect(a.reported()).toEqual([])
  a.transport.accessVersion = 2
  a.members.judge(a.clock.now())
  expect(a.reported()).toEqual(['node_down b disallowed', 'node_purged b'])
})
