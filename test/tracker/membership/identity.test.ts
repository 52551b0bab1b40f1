import { expect, test } from 'vitest'
import { SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { Identity } from '../../../src/tracker/membership/identity.ts'

const START = 1_800_000_000_000 * 1_024

const create = (seed = 1, clock = new VirtualClock()): Identity => new Identity(clock, new SeededRandom(seed))

/** Two processes with one id refute each other. Returns the number of refutations until one stops. */
async function fight(pauseMs: number): Promise<number> {
  const clock = new VirtualClock()
  const processes = [create(1, clock), create(2, clock)]
  const incarnations = [START, START + 5_000]
  for (let round = 0; round < 100; round++) {
    const [own, other] = [round % 2, (round + 1) % 2]
    const next = processes[own]!.refute(incarnations[other]!, incarnations[own]!)
    if (next === undefined) return round
    expect(next).toBeGreaterThan(incarnations[other]!)
    incarnations[own] = next
    await clock.advance(pauseMs)
  }
  return Infinity
}

test('a node stops when another process reacts to its incarnations three times within a minute', async () => {
  expect(await fight(100)).toBe(5)
  expect(await fight(30_000)).toBe(Infinity)
})

test('a node never stops because a peer repeats heads that earlier processes signed, in any order', () => {
  for (let seed = 1; seed <= 200; seed++) {
    // The clock was set back by a day. Since then, each restart continues after the last known incarnation.
    const signed = [START]
    for (let restart = 0; restart < 20; restart++)
      signed.push(create(100 * seed + restart).refute(signed.at(-1)!, START - 86_400_000 * 1_024)!)
    const identity = create(seed)
    const random = new SeededRandom(seed)
    let own = START - 86_000_000 * 1_024
    while (signed.length > 0) {
      const [head = 0] = signed.splice(random.uint32() % signed.length, 1)
      if (head < own) continue
      const next = identity.refute(head, own)
      expect(next, `seed ${seed}`).toBeGreaterThan(head)
      own = next!
    }
  }
})

test('the next incarnation is random, so that nobody can prepare a head for it', () => {
  const identities = Array.from({ length: 20 }, (_, seed) => create(seed))
  expect(new Set(identities.map((identity) => identity.refute(START, START))).size).toBe(20)
})

test('a node cannot refute the highest possible incarnation', () => {
  expect(create().refute(Number.MAX_SAFE_INTEGER, 5)).toBeUndefined()
})
