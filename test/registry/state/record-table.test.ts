import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import type { Entry } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import { ServiceRecord } from '../../../src/registry/state/service-record.ts'
import { effort } from '../../effort.ts'
import { entry, TestRegistry } from '../test-registry.ts'

const NAMES = ['a', 'b', 'c']

/** The entries of a node: these names, and `others` names that no other node has. */
const snapshotOf = (node: string, names: readonly string[], others: number): Entry<Json>[] =>
  [...names, ...Array.from({ length: others }, (_, index) => `${node}-${index}`)].map((name, index) =>
    entry(name, { version: '1.0.0' }, { node, ref: index + 1 }),
  )

function receive(registry: TestRegistry, joins: readonly Entry<Json>[]): void {
  registry.index.prepare(joins, joins[0]!)
  registry.apply({ joins })
}

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom('large', 'large', 'small', 'delta', 'remove', 'read', 'wait'),
    names: fc.subarray(NAMES, { minLength: 1 }),
  }),
  { maxLength: 8, size: 'max' },
)

test('readers cannot tell whether the names of a large snapshot are merged yet', async () => {
  await fc.assert(
    fc.asyncProperty(steps, async (all) => {
      const both = [new TestRegistry(), new TestRegistry()] as const
      const [deferred, plain] = both
      const selectors = both.map(({ pool }) => NAMES.map((name) => pool.select(name, undefined, undefined)))
      const read = (names: readonly string[]) =>
        both.map(({ index }, side) =>
          names.map((name) => ({
            // First, because `get` would hide that a selector has an old record.
            next: selectors[side]![NAMES.indexOf(name)]!.next(),
            revision: index.revisionOf(name),
            entries: index.get(name)?.entries,
          })),
        )
      const added: Entry<Json>[] = []
      for (const [at, { kind, names }] of all.entries()) {
        if (kind === 'wait') await deferred.clock.advance(1_000)
        else if (kind === 'read') expect(read(names)).toSatisfy(isSame)
        else if (kind === 'remove') {
          const leaves = added.splice(0, 1)
          for (const registry of both) registry.apply({ leaves })
        } else {
          const joins = snapshotOf(`n${at}`, names, kind === 'large' ? 1_000 : 0)
          added.push(...joins.slice(0, names.length))
          plain.apply({ joins })
          if (kind === 'delta') deferred.apply({ joins })
          else receive(deferred, joins)
        }
      }
      expect(read(NAMES)).toSatisfy(isSame)
      expect([...deferred.index.entries()]).toHaveLength([...plain.index.entries()].length)
    }),
    { numRuns: effort(150, 50) },
  )
})

const isSame = ([one, other]: readonly unknown[]): boolean => JSON.stringify(one) === JSON.stringify(other)

test('the names of large snapshots are merged after a pause, some in each turn', async () => {
  const registry = new TestRegistry()
  using edit = vi.spyOn(ServiceRecord.prototype, 'edit')
  using setTimer = vi.spyOn(registry.clock, 'setTimer')
  receive(registry, snapshotOf('n1', [], 5_000))
  await registry.clock.advance(900)
  receive(registry, snapshotOf('n2', [], 5_000))
  await registry.clock.advance(900)
  expect(edit).toHaveBeenCalledTimes(0)

  setTimer.mockClear()
  await registry.clock.advance(200)
  expect(edit).toHaveBeenCalledTimes(10_000)
  // Three turns of at most 4,000 names.
  expect(setTimer).toHaveBeenCalledTimes(2)
})

test('snapshots that keep coming do not postpone the merge for ever', async () => {
  const registry = new TestRegistry()
  using edit = vi.spyOn(ServiceRecord.prototype, 'edit')
  for (let node = 0; node < 17; node++) {
    receive(registry, snapshotOf(`n${node}`, [], 1_000))
    await registry.clock.advance(900)
  }
  expect(edit).toHaveBeenCalledTimes(17_000)
})

test('clear leaves no name and no timer', async () => {
  const registry = new TestRegistry()
  receive(registry, snapshotOf('n1', ['a'], 1_000))
  registry.index.clear()
  await registry.clock.advance(2_000)
  expect([registry.index.get('a'), registry.clock.steps]).toEqual([undefined, 0])
})
