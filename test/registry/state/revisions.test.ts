import { expect, test } from 'vitest'
import { Revisions } from '../../../src/registry/state/revisions.ts'
import { entry, TestRegistry } from '../test-registry.ts'
import { positionOf } from '../../../src/registry/watch/position.ts'

test('a revision is recognised as past, present or unknown', () => {
  const present = { epoch: 'a/2', revision: 9, oldest: 4 }
  const at = (revision: number, epoch = 'a/2'): string => positionOf({ epoch, revision }, present)
  expect([3, 4, 8, 9, 10].map((revision) => at(revision))).toEqual([
    'unknown',
    'past',
    'past',
    'present',
    'unknown',
  ])
  expect(at(9, 'a/1')).toBe('unknown')
  // If a service has not changed for a long time, its revision may be forgotten. It is still the present one.
  expect(positionOf({ epoch: 'a/2', revision: 3 }, { ...present, revision: 3 })).toBe('present')
})

test('the oldest names are forgotten first, and no revision gets lower because of that', () => {
  const revisions = new Revisions()
  const kept = (name: string): number => {
    const revision = revisions.next()
    revisions.keep(name, revision)
    return revision
  }
  const [first, second, third] = [kept('first'), kept('second'), kept('third')]
  const again = kept('first')
  for (let n = 3; n < 1_024; n++) kept(`n${n}`)
  expect(revisions.oldest).toBe(0)
  expect(revisions.lastOf('never')).toBe(0)
  expect(['first', 'second', 'third'].map((name) => revisions.lastOf(name))).toEqual([again, second, third])
  kept('one')
  kept('two more')
  expect(revisions.oldest).toBe(third)
  expect(revisions.lastOf('first')).toBe(again)
  expect(revisions.lastOf('second')).toBeGreaterThan(second)
  expect(revisions.lastOf('never')).toBe(third)
  expect(first).toBeLessThan(second)
})

test('the revision of a service rises only when it changes, also while it has no instance', () => {
  const registry = new TestRegistry()
  const seen: number[] = [registry.index.revisionOf('s')]
  const note = (): void => void seen.push(registry.index.revisionOf('s'))
  const one = entry('s', { version: '1.0.0' })
  registry.apply({ joins: [one] })
  note()
  const next = { ...one, meta: { version: '1.0.0', weight: 2 } }
  registry.apply({ updates: [{ previous: one, entry: next }] })
  note()
  registry.apply({ leaves: [next] })
  note()
  registry.apply({ joins: [next] })
  note()
  expect(seen).toEqual([...new Set(seen)].sort((a, b) => a - b))
  const before = registry.index.revisionOf('s')
  registry.apply({ joins: [entry('other', { version: '1.0.0' }, { ref: 2 })] })
  expect(registry.index.revisionOf('s')).toBe(before)
  expect(registry.index.revisionOf('other')).toBeGreaterThan(before)
})

test('the services of one diff get the same revision', () => {
  const registry = new TestRegistry()
  registry.apply({ joins: [entry('known', { version: '1.0.0' })] })
  const parts = ['known', 'new'].map((name, at) =>
    entry(name, { version: '2.0.0' }, { node: 'n2', ref: at + 1 }),
  )
  const before = registry.index.revisionOf('known')
  registry.apply({ node: 'n2', joins: parts })
  expect(registry.index.revisionOf('known')).toBeGreaterThan(before)
  expect(registry.index.revisionOf('new')).toBe(registry.index.revisionOf('known'))
})
