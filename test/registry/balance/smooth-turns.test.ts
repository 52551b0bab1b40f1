import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { SmoothTurns } from '../../../src/registry/balance/smooth-turns.ts'
import { WeightClass } from '../../../src/registry/balance/weight-class.ts'
import { sum } from '../../../src/registry/balance/weights.ts'

const step = fc.record({
  edit: fc.constantFrom('add', 'add', 'remove', 'replace'),
  at: fc.oneof(fc.nat(), fc.constant(1)),
  weight: fc.integer({ min: 1, max: 3 }),
  turns: fc.oneof(fc.nat(3), fc.nat(400)),
})

test.each([1, 2 ** 42])(
  'after any edits, the turns are those of a pass over all weights, in units of %i',
  async (unit) => {
    await fc.assert(
      fc.property(fc.array(step, { minLength: 30, maxLength: 60 }), (steps) => {
        const smooth = new SmoothTurns([unit], [0])
        const weights = [unit]
        let [gains, scaledTo] = [[0], unit]
        const next = () => {
          const [total, middle] = [sum(weights), sum(gains) / gains.length]
          const hasDrifted = Math.abs(total - scaledTo) > total / 64
          if (hasDrifted) gains = gains.map((gain) => Math.floor((gain - middle) * (total / scaledTo) + 0.5))
          if (hasDrifted) scaledTo = total
          gains = gains.map((gain, at) => gain + weights[at]!)
          const best = gains.indexOf(Math.max(...gains))
          gains[best] -= total
          return best
        }
        for (const { edit, at, weight, turns: length } of steps) {
          const removes = edit !== 'add' && weights.length > 1
          const index = at % (weights.length + Number(!removes))
          const added = removes && edit === 'remove' ? [] : [weight * unit]
          smooth.edit(index, removes, added[0])
          const gain = removes ? gains[index] : Math.round(sum(gains) / gains.length)
          weights.splice(index, Number(removes), ...added)
          gains.splice(index, Number(removes), ...added.map(() => gain))
          expect(Array.from({ length }, () => smooth.next())).toEqual(Array.from({ length }, next))
        }
      }),
      { numRuns: 30 },
    )
  },
)

test('thousands of instances that were added at one place each get a turn, at the cost of one', () => {
  const smooth = new SmoothTurns([1, 1], [0, 0])
  for (let count = 2; count < 3_000; count++) smooth.edit(1, false, 1)
  using gain = vi.spyOn(WeightClass.prototype, 'gain')
  const all = Array.from({ length: 3_000 }, (_, at) => at)
  expect(all.map(() => smooth.next())).toEqual(all)
  expect(gain).toHaveBeenCalledTimes(3_000)
})

test('after many removals, the instances of one weight follow each other by their gains', () => {
  const ofWeight = new WeightClass(1)
  const seats = Array.from({ length: 500 }, (_, rank) => ofWeight.add((rank * rank * 37) % 1_009, rank))
  for (const seat of seats) if (seat.rank % 2 === 0) ofWeight.remove(seat)
  for (const seat of seats.filter(({ rank }) => rank % 2 === 1).sort((a, b) => b.own - a.own)) {
    expect(ofWeight.leader?.rank).toBe(seat.rank)
    ofWeight.remove(seat)
  }
})
