import * as fc from 'fast-check'
import { compare } from 'semver'
import { expect, test } from 'vitest'
import type { Entry } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import type { Diff, EntryUpdate } from '../../../src/tracker/types.ts'
import { entry, TestRegistry } from '../test-registry.ts'
import { effort } from '../../support/effort.ts'
import { startCpuStopwatch } from '../../support/stopwatch.ts'

const NODES = ['n1', 'n2', 'n3']
const NAMES = ['a', '__proto__', 'c']
const VERSIONS = ['1.0.0', '2.0.0', '2.0.0+b', '2.1.0-rc.1', '2.1.0']

interface Step {
  readonly node: string
  /** The new version of each entry. Undefined removes the entry. */
  readonly writes: readonly {
    readonly ref: number
    readonly name: string
    readonly version: string | undefined
  }[]
  readonly restart: boolean
  readonly look: boolean
}

const step: fc.Arbitrary<Step> = fc.record({
  node: fc.constantFrom(...NODES),
  writes: fc.uniqueArray(
    fc.record({
      ref: fc.integer({ min: 1, max: 6 }),
      name: fc.constantFrom(...NAMES),
      version: fc.option(fc.constantFrom(...VERSIONS, 'rubbish'), { nil: undefined, freq: 3 }),
    }),
    { minLength: 1, maxLength: 6, selector: ({ ref }) => ref },
  ),
  restart: fc.boolean(),
  look: fc.boolean(),
})

/** A simple model: all entries in the order in which they came. */
class Model {
  entries: Entry<Json>[] = []
  incarnations = new Map<string, number>()

  /** Applies a step. Returns the changes that the tracker would report. */
  take({ node, writes, restart }: Step): {
    joins: Entry<Json>[]
    leaves: Entry<Json>[]
    updates: EntryUpdate[]
  } {
    const old = this.incarnations.get(node) ?? 1
    const incarnation = restart ? old + 1 : old
    this.incarnations.set(node, incarnation)
    const joins: Entry<Json>[] = []
    const updates: EntryUpdate[] = []
    const leaves = restart ? this.entries.filter((each) => each.node === node) : []
    if (restart) this.entries = this.entries.filter((each) => each.node !== node)
    for (const { ref, name, version } of writes) {
      const at = this.entries.findIndex((each) => each.node === node && each.ref === ref)
      const previous = this.entries[at]
      const next = entry(previous?.key ?? name, { version: version ?? '' }, { node, incarnation, ref })
      if (previous === undefined) {
        if (version === undefined) continue
        joins.push(next)
        this.entries.push(next)
      } else if (version === undefined) {
        leaves.push(previous)
        this.entries.splice(at, 1)
      } else {
        updates.push({ entry: next, previous })
        // An instance with a new version moves behind those that had this version already.
        const stays = compareVersion(next, previous) === 0
        if (stays) this.entries[at] = next
        else {
          this.entries.splice(at, 1)
          this.entries.push(next)
        }
      }
    }
    return { joins, leaves, updates }
  }

  expected(name: string): Entry<Json>[] {
    return this.entries
      .filter((each) => each.key === name && versionOf(each) !== 'rubbish')
      .toSorted((a, b) => compareVersion(b, a))
  }
}

const versionOf = ({ meta }: Entry<Json>): string => (meta as { version: string }).version

const compareVersion = (a: Entry<Json>, b: Entry<Json>): number => {
  const [one, two] = [versionOf(a), versionOf(b)]
  if (one === 'rubbish' || two === 'rubbish') return one === two ? 0 : 1
  return compare(one, two)
}

test('after any changes, a record holds exactly its instances, sorted by version', async () => {
  let most = 0
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const model = new Model()
      const registry = new TestRegistry()
      const { index } = registry
      for (const each of steps) {
        registry.apply({ node: each.node, reason: undefined, ...model.take(each) })
        for (const name of NAMES) {
          const record = index.get(name)
          const expected = model.expected(name)
          most = Math.max(most, expected.length)
          // Compared without their order: within a version, the joins of one diff can have any order.
          const group = (entries: readonly Entry<Json>[]): unknown =>
            entries
              .map(
                ({ node, incarnation, ref, meta }) =>
                  `${versionOf({ meta } as Entry<Json>)} ${node} ${incarnation} ${ref}`,
              )
              .sort()
          expect(group(record?.entries ?? [])).toEqual(group(expected))
          const versions = (record?.entries ?? []).map((held) => held.meta.version)
          expect(versions).toEqual(versions.toSorted((a, b) => compare(b, a)))
          expect(record === undefined).toBe(expected.length === 0)
          // An answer must not outlive the instance that it shows.
          if (record !== undefined && each.look) {
            for (const [at, held] of record.entries.entries()) {
              const { service } = index.hitOf(record.slots[at]!)
              expect(service).toMatchObject({
                version: held.meta.version,
                id: `${held.node}/${held.incarnation}/${held.ref}`,
              })
              expect(index.hitOf(record.slots[at]!).service).toBe(service)
            }
          }
        }
      }
    }),
    { numRuns: effort(500, 250) },
  )
  expect(most).toBeGreaterThan(5)
})

test('instances of one version stay in the order in which they came, also after updates', () => {
  const registry = new TestRegistry()
  const [first, second] = registry.add('s', [
    { version: '1.0.0' },
    { version: '1.0.0+b' },
    { version: '2.0.0' },
    { version: '1.0.0' },
  ])
  const order = (): string[] => registry.index.get('s')!.entries.map(({ node }) => node)
  expect(order()).toEqual(['n3', 'n1', 'n2', 'n4'])
  const changed = { ...first!, meta: { version: '1.0.0', weight: 2 } }
  registry.apply({ updates: [{ entry: changed, previous: first! }] })
  expect(order()).toEqual(['n3', 'n1', 'n2', 'n4'])
  registry.apply({
    node: 'n2',
    updates: [{ entry: { ...second!, meta: { version: '2.0.0' } }, previous: second! }],
  })
  expect(order()).toEqual(['n3', 'n2', 'n1', 'n4'])
})

test('an answer stays the same object while other instances come and go', () => {
  const registry = new TestRegistry()
  const entries = registry.add('s', [{ version: '1.0.0' }, { version: '1.0.0' }, { version: '1.0.0' }])
  const record = registry.index.get('s')!
  const kept = registry.index.hitOf(record.slots[2]!)
  registry.apply({ leaves: [entries[0]!] })
  registry.apply({ joins: [entry('s', { version: '2.0.0' }, { node: 'n9' })] })
  expect(record.entries.map(({ node }) => node)).toEqual(['n9', 'n2', 'n3'])
  expect(registry.index.hitOf(record.slots[2]!)).toBe(kept)
  expect(registry.index.hitOf(record.slots[0]!).service.node).toBe('n9')
  expect(Object.isFrozen(kept)).toBe(true)
})

test('a service comes up when an update makes it valid, and goes down when one makes it invalid', () => {
  const registry = new TestRegistry()
  const at = (address: string): Entry<Json> => entry('s', { version: '1.0.0', address })
  const kinds = (diff: Partial<Diff>): string[] => registry.apply(diff).map(({ kind }) => kind)
  const [invalid, valid] = [at('nowhere'), at('a:1')]
  expect(kinds({ joins: [invalid] })).toEqual(['rejected'])
  expect(kinds({ updates: [{ entry: valid, previous: invalid }] })).toEqual(['up'])
  expect(kinds({ updates: [{ entry: at('a:2'), previous: valid }] })).toEqual(['changed'])
  expect(kinds({ updates: [{ entry: invalid, previous: at('a:2') }] })).toEqual(['rejected', 'down'])
})

test('the changes of one diff are reported in the order leaves, updates, joins', () => {
  const registry = new TestRegistry()
  registry.apply({ joins: [1, 2, 3, 4].map((ref) => entry('s', { version: '1.0.0' }, { ref })) })
  const old = registry.index.get('s')!.entries
  const changes = registry.apply({
    joins: [
      entry('t', { version: '1.0.0' }, { ref: 5 }),
      entry('t', 5, { ref: 6 }),
      entry('s', {}, { ref: 7, topic: 'other' }),
    ],
    leaves: [old[0]!],
    updates: [
      { entry: entry('s', { version: '1.0.1' }, { ref: 2 }), previous: old[1]! },
      { entry: entry('s', 'rubbish', { ref: 3 }), previous: old[2]! },
    ],
  })
  expect(changes.map(({ kind, entry }) => [kind, entry.key, entry.ref])).toEqual([
    ['down', 's', 1],
    ['changed', 's', 2],
    ['rejected', 's', 3],
    ['down', 's', 3],
    ['up', 't', 5],
    ['rejected', 't', 6],
  ])
})

test('100,000 names used once leave no record behind', () => {
  const registry = new TestRegistry()
  for (let i = 0; i < 100; i++) {
    const entries = Array.from({ length: 1_000 }, (_, ref) =>
      entry(`name-${i}-${ref}`, { version: '1.0.0' }, { ref }),
    )
    registry.apply({ joins: entries })
    expect(registry.pool.lookup(`name-${i}-7`, undefined, undefined).ok).toBe(true)
    registry.apply({ leaves: entries })
    expect(registry.pool.lookup(`name-${i}-7`, undefined, undefined).ok).toBe(false)
  }
  expect([...registry.index.records()]).toEqual([])
  expect(registry.pool.size).toBe(0)
})

test('a diff with many changes takes one pass over the list, not one per change', () => {
  const cpuMs = startCpuStopwatch()
  const registry = new TestRegistry()
  const count = 50_000
  const joins = Array.from({ length: count }, (_, ref) => entry('s', { version: `1.0.${ref % 7}` }, { ref }))
  registry.apply({ joins })
  registry.pool.lookup('s', undefined, undefined)
  const updates = joins.map((previous) => ({ previous, entry: { ...previous, meta: { version: '1.0.9' } } }))
  registry.apply({ updates })
  expect(registry.index.get('s')!.entries.every(({ meta }) => meta.version === '1.0.9')).toBe(true)
  registry.apply({ leaves: updates.map((update) => update.entry) })
  expect(registry.index.get('s')).toBeUndefined()
  // 50,000 passes over 50,000 entries take far more than 5 s of CPU time. One pass takes some 100 ms.
  expect(cpuMs()).toBeLessThan(5_000)
})
