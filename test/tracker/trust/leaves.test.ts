import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Leaves } from '../../../src/tracker/trust/leaves.ts'
import { LEAF_BYTES } from '../../../src/wire/hash.ts'
import type { HashedWrites } from '../../../src/wire/writes.ts'
import { effort } from '../../support/effort.ts'
import { put } from '../../wire/arbitraries.ts'

/** The leaf of each entry, by ref. Undefined if the entry was removed. */
type Change = ReadonlyMap<number, Uint8Array | undefined>

const sha256 = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('hex')

/** The digest as PROTOCOL.md specifies it, from all leaves at once. */
function digestOf(model: Change): string {
  const blocks: Uint8Array[][] = [[]]
  for (const [, leaf = new Uint8Array()] of [...model].sort(([a], [b]) => a - b)) {
    blocks.at(-1)?.push(leaf)
    if ((leaf[0] ?? 0) < 4) blocks.push([])
  }
  const filled = blocks.filter((block) => block.length > 0)
  return sha256(filled.map((block) => sha256(Buffer.concat(block))).join('\n'))
}

function hashed(change: Change): HashedWrites {
  const leaves = new Uint8Array(change.size * LEAF_BYTES)
  const writes = [...change].map(([ref, leaf], index) => {
    const version = 1_000 + index
    if (leaf === undefined) return { kind: 'remove' as const, version, ref }
    leaves.set(leaf, index * LEAF_BYTES)
    return put(version, { ref })
  })
  return { writes, leaves }
}

/** About every third leaf ends a block. Real leaves do this much more rarely. */
const leaf = fc
  .tuple(fc.constantFrom(3, 4, 255), fc.nat(255))
  .map(([first, other]) => new Uint8Array(LEAF_BYTES).fill(other).fill(first, 0, 1))
const ref = fc.integer({ min: 1, max: 40 })

const steps = fc.array(
  fc.record({
    isSnapshot: fc.oneof({ weight: 5, arbitrary: fc.constant(false) }, fc.constant(true)),
    puts: fc.array(fc.tuple(ref, leaf), { maxLength: 12 }),
    removals: fc.array(ref, { maxLength: 6 }),
  }),
  { maxLength: 20 },
)

test('after any snapshots and deltas, the digest is that of all live entries', async () => {
  await fc.assert(
    fc.property(steps, (steps) => {
      let leaves = Leaves.none
      let model: Change = new Map()
      for (const { isSnapshot, puts, removals } of steps) {
        const change: Change = new Map([
          ...puts,
          ...(isSnapshot ? [] : removals.map((ref) => [ref, undefined] as const)),
        ])
        const before = leaves
        const digestBefore = digestOf(model)
        leaves = isSnapshot ? Leaves.of(hashed(change)) : leaves.with(hashed(change))
        const all: Change = new Map([...(isSnapshot ? [] : model), ...change])
        model = new Map([...all].filter(([, leaf]) => leaf !== undefined))
        expect(leaves.digest).toBe(digestOf(model))
        expect(before.with(hashed(new Map())).digest).toBe(digestBefore)
      }
    }),
    { numRuns: effort(2_000, 300) },
  )
})

test('a block can have any length', () => {
  const model = new Map(
    Array.from({ length: 5_000 }, (_, at) => [at + 1, new Uint8Array(LEAF_BYTES).fill(4 + (at % 250))]),
  )
  const leaves = Leaves.of(hashed(model))
  expect(leaves.digest).toBe(digestOf(model))
  model.delete(700)
  expect(leaves.with(hashed(new Map([[700, undefined]]))).digest).toBe(digestOf(model))
})
