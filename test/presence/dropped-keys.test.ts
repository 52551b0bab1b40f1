import { expect, test, vi } from 'vitest'
import { DroppedKeys } from '../../src/presence/dropped-keys.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'

const entryOf = (key: string, node = 'b') => ({ topic: 'room', key, node, meta: { status: 'here' } })

/** A full node, which lacks the entries of b. The grace is 1 s. */
function setUp() {
  const clock = new VirtualClock()
  const [lacking, known] = [new Set(['b']), []]
  const local = { clock, progress: { lacksEntriesOf: (node: string) => lacking.has(node) } }
  const dropped = new DroppedKeys(local as never, 1_000, ({ key }) => known.push(key))
  return { clock, dropped, lacking, known }
}

test('a key counts as dropped only if the node lacks the entries of its owner, and only until it joins again', () => {
  const { dropped } = setUp()
  const entries = [entryOf('ada'), entryOf('bob'), entryOf('eve', 'c')]
  for (const entry of entries) dropped.noteLeave(entry)
  dropped.noteJoin(entryOf('bob'))
  expect(entries.map((entry) => dropped.has(entry))).toEqual([true, false, false])
})

test('a dropped key is known a whole grace after the node has the entries again', async () => {
  const { clock, dropped, lacking, known } = setUp()
  dropped.noteLeave(entryOf('ada'))
  await clock.advance(999)
  lacking.clear()
  await clock.advance(1_000)
  expect(known).toEqual([])
  await clock.advance(1)
  expect([known, dropped.all()]).toEqual([['ada'], []])
})

test('when every dropped key is known, no timer wakes the node any more', async () => {
  const { clock, dropped, lacking } = setUp()
  dropped.noteLeave(entryOf('ada'))
  expect(dropped.all()).toMatchObject([{ key: 'ada' }])
  lacking.clear()
  await clock.advance(2_000)
  const setTimer = vi.spyOn(clock, 'setTimer')
  await clock.advance(10_000)
  expect(setTimer).not.toHaveBeenCalled()
})

test('after close, no key is reported', async () => {
  const { clock, dropped, lacking, known } = setUp()
  dropped.noteLeave(entryOf('ada'))
  lacking.clear()
  dropped.close()
  await clock.advance(10_000)
  expect([known, dropped.all()]).toEqual([[], []])
})
