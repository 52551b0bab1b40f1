import { expect, test } from 'vitest'
import { UnreadChanges } from '../../../src/tracker/watch/unread-changes.ts'

test('an entry that leaves and returns before it is read is no change', () => {
  const entry = { node: 'a', incarnation: 1, ref: 2, version: 2, topic: 'room', key: 'ada', meta: {} }
  const nothing = { topic: 'room', initial: false, joins: [], updates: [], leaves: [] }
  const unread = new UnreadChanges('room')
  unread.add({ ...nothing, leaves: [entry] })
  unread.add({ ...nothing, joins: [entry] })
  expect(unread.take()).toBeUndefined()
})
