import { describe, expect, test, vi } from 'vitest'
import type { LookupOptions } from '../../../src/index.ts'
import { SeededRandom } from '../../../src/testing/index.ts'
import { finish, NEW, OLD, secondIsBroken, secondIsFlaky, setUp, type End } from './caller.ts'

const fleet = (old: number, fresh = 0) => [...Array<string>(old).fill(OLD), ...Array<string>(fresh).fill(NEW)]
const works = (): End => 'ok'
const sum = (numbers: number[]) => numbers.reduce((all, each) => all + each, 0)

/** Makes 100 calls a second, unless `gapMs` says otherwise. Returns how many each instance got. */
async function callFor(
  { call, clock }: Awaited<ReturnType<typeof setUp>>,
  seconds: number,
  answer: (at: number, number: number) => End,
  gapMs = 10,
) {
  let loads = call(0, answer)
  for (let ms = 0; ms < 1_000 * seconds; ms += gapMs) {
    const more = call(1, answer)
    loads = loads.map((load, at) => load + more[at]!)
    await clock.advance(gapMs)
  }
  return loads
}

/** Four instances, of which the second has lost almost all its calls. */
async function withOutlier(options = {}) {
  const made = await setUp(fleet(4), options)
  made.call(1_000, secondIsFlaky)
  return made
}

describe('an instance that fails a part of its calls', () => {
  test.each(['weighted', 'round-robin', 'random', 'least-pending', 'hash', 'first'] as const)(
    'gets few with the balance %s, also from plain lookups',
    async (balance) => {
      const { registry, clock } = await setUp(fleet(4))
      const options = (user: number): LookupOptions => ({
        balance,
        key: balance === 'hash' ? `user ${user}` : undefined,
      })
      let flakyCalls = 0
      for (let user = 0; user < 2_000; user++) {
        const pick = registry.acquire('Web', OLD, options(user))
        finish(pick, pick.service!.metadata['at'] === 0 && ++flakyCalls % 3 === 0 ? 'error' : 'ok')
        await clock.advance(10)
      }
      expect(flakyCalls).toBeLessThan(50)
      const found = Array.from({ length: 400 }, (_, user) => registry.lookup('Web', OLD, options(user)))
      expect(found.filter((each) => each.ok && each.service.metadata['at'] === 0).length).toBeLessThan(10)
    },
  )

  test('leaves the others an even load', async () => {
    const loads = (await withOutlier()).call(900, secondIsFlaky).toSpliced(1, 1)
    expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(2)
  })

  test.each([{ safeRollouts: false }, { outlierErrors: Infinity }])(
    'keeps them all with %j',
    async (options) => {
      expect((await withOutlier(options)).call(400, secondIsFlaky)).toEqual([100, 100, 100, 100])
    },
  )

  test('keeps them all until it has failed outlierErrors', async () => {
    const { call } = await setUp(fleet(2), { outlierErrors: 20 })
    expect(call(120, secondIsFlaky)).toEqual([60, 60])
    expect(call(120, secondIsFlaky)[1]).toBeLessThan(20)
  })

  test('loses them if the harmless call of each batch resets its streak', async () => {
    const made = await setUp(fleet(4))
    const loads = await callFor(made, 20, (at, number) => (at === 1 && number % 5 > 0 ? 'error' : 'ok'))
    expect(loads[1]).toBeLessThan(30)
  })

  test('loses them if its users give up more often than those of the others', async () => {
    const made = await setUp(fleet(3))
    const loads = await callFor(made, 20, (at, number) => (at === 1 && number % 3 === 0 ? 'abandoned' : 'ok'))
    expect(loads[1]).toBeLessThan(80)
  })

  test('gets few retries, unless no other instance is left', async () => {
    const { registry } = await withOutlier()
    const retriesTo = (tried: number[]) =>
      Array.from({ length: 60 }, () => {
        const instances = registry
          .services('Web')
          .filter(({ metadata }) => tried.includes(Number(metadata['at'])))
        using pick = registry.acquire('Web', OLD, undefined, instances)
        return pick.service!.metadata['at']
      }).filter((at) => at === 1).length
    expect(retriesTo([0])).toBeLessThanOrEqual(1)
    expect(retriesTo([0, 2, 3])).toBe(60)
  })

  test('serves a lookup that matches no other', async () => {
    const { registry } = await withOutlier()
    expect(registry.lookup('Web', OLD, { metadata: { at: 1 } })).toMatchObject({
      service: { metadata: { at: 1 } },
    })
  })

  test('gets the calls again if all others break', async () => {
    const { call } = await withOutlier()
    const answer = (at: number, number: number): End => (at === 1 ? secondIsFlaky(at, number) : 'error')
    call(150, answer)
    expect(call(100, answer)[1]).toBe(100)
  })

  test('is still paused if it then fails all, and tested after its pause', async () => {
    const made = await setUp(fleet(2), { maxOutlierBackoffMs: 4_000 })
    made.call(400, secondIsFlaky)
    expect((await callFor(made, 60, secondIsBroken))[1]).toBeLessThan(30)
    await callFor(made, 30, works)
    expect(made.call(100, works)).toEqual([50, 50])
  })

  test('takes no call of another service with it', async () => {
    const { registry } = await withOutlier()
    for (const at of [0, 1]) registry.register({ name: 'Mail', version: OLD, metadata: { at } })
    const places = Array.from({ length: 10 }, () => Number(registry.acquire('Mail').service!.metadata['at']))
    expect(sum(places)).toBe(5)
  })

  test('moves only its own hash keys, and each always to the same instance', async () => {
    const { call } = await setUp(fleet(4))
    const homes = (answer: typeof secondIsFlaky) =>
      Array.from({ length: 400 }, (_, user) => call(1, answer, `user ${user}`).indexOf(1))
    const before = homes(() => 'released')
    homes(secondIsFlaky)
    const after = homes(() => 'released')
    expect(after.filter((at, user) => at !== before[user] && before[user] !== 1)).toEqual([])
    expect(after.filter((at) => at === 1).length).toBeLessThan(15)
    expect(homes(() => 'released')).toEqual(after)
  })

  test('loses them also to instances that start later, and to none that has gone', async () => {
    const { registry, registrations, call } = await withOutlier()
    registrations[0]!.unregister()
    registry.register({ name: 'Web', version: OLD, metadata: { at: 3 } })
    const [gone, , one, two] = call(400, () => 'released')
    expect(gone).toBe(0)
    expect(two! / one!).toBeCloseTo(2, 1)
  })

  test('gets no call while it is paused too, and stays one outlier', async () => {
    const { registry, call, clock, outliers } = await withOutlier()
    for (let done = 0; done < 5; done++) registry.acquire('Web', OLD, { metadata: { at: 1 } }).report('error')
    expect([call(1_000, () => 'released')[1], outliers()]).toEqual([0, 1])
    await clock.advance(1_000)
    expect(call(1_000, works)[1]).toBeGreaterThan(0)
  })

  test('is found among 1,500, although not all of them keep a record', async () => {
    const { call } = await setUp(fleet(1_500))
    const lastIsFlaky = (at: number, number: number): End =>
      at >= 1_490 && number % 2 === 0 ? 'error' : 'ok'
    call(30_000, lastIsFlaky)
    expect(sum(call(30_000, lastIsFlaky).slice(1_490))).toBeLessThan(20)
  })

  test('is found among 300', async () => {
    const { call } = await setUp(fleet(300))
    call(15_000, secondIsFlaky)
    expect(call(15_000, secondIsFlaky)[1]).toBeLessThan(10)
  })

  test('loses its calls to another zone if it is the only one in its own', async () => {
    const { registry, registrations } = await setUp([])
    for (const zone of ['north', 'south'])
      registrations.push(registry.register({ name: 'Web', version: OLD, zone }))
    let near = 0
    for (let done = 0; done < 500; done++) {
      const pick = registry.acquire('Web', OLD, { zone: 'north' })
      finish(pick, pick.service!.zone === 'north' && ++near % 3 === 0 ? 'error' : 'ok')
    }
    expect(near).toBeLessThan(60)
  })
})

describe('a share grows again', () => {
  test.each([
    [10, 90],
    [1_000, 420],
  ])('with a call every %i ms, within %i s of a repair', async (gapMs, seconds) => {
    const made = await setUp(fleet(4))
    await callFor(made, 0.2 * gapMs, secondIsFlaky, gapMs)
    expect(made.call(40, () => 'released')[1]).toBeLessThan(5)
    await callFor(made, seconds, works, gapMs)
    expect(made.call(400, works)).toEqual([100, 100, 100, 100])
  })

  test('without any call, and then no timer runs', async () => {
    const made = await setUp(fleet(4), { maxOutlierBackoffMs: 1_000 })
    made.call(1_000, secondIsFlaky)
    await made.clock.advance(10_000)
    const setTimer = vi.spyOn(made.clock, 'setTimer')
    await made.clock.advance(1_000)
    expect([made.outliers(), setTimer.mock.calls.filter(([, ms]) => ms === 250)]).toEqual([0, []])
    expect(made.call(40, works)).toEqual([10, 10, 10, 10])
  })

  test('if the peers fail as often', async () => {
    const made = await withOutlier()
    await callFor(made, 10, (_, number) => (number % 3 === 0 ? 'error' : 'ok'))
    expect(made.call(400, () => 'released')).toEqual([100, 100, 100, 100])
  })

  test.each([
    [50, false],
    [250, true],
  ])('if peers that took 50 ms now take %i ms: %s', async (laterMs, grows) => {
    const { registry, clock } = await setUp(fleet(2))
    let flakyCalls = 0
    async function callsToFlaky(peerMs: number, fails: boolean) {
      const before = flakyCalls
      for (let done = 0; done < 1_000; done++) {
        const pick = registry.acquire('Web', OLD)
        const isFlaky = pick.service!.metadata['at'] === 1
        const end = isFlaky && ++flakyCalls % 5 === 0 && fails ? 'error' : 'ok'
        clock.setTimer(() => finish(pick, end), isFlaky ? 50 : peerMs)
        await clock.advance(10)
      }
      return flakyCalls - before
    }
    await callsToFlaky(50, false)
    await callsToFlaky(50, true)
    expect((await callsToFlaky(laterMs, true)) > 250).toBe(grows)
  })
})

describe('the load stays even', () => {
  test.each([0.01, 0.03, 0.1])(
    'if all instances fail calls at random, with the probability %d',
    async (rate) => {
      for (let seed = 1; seed <= 5; seed++) {
        const random = new SeededRandom(seed)
        const loads = await callFor(await setUp(fleet(4)), 8, () => (random.chance(rate) ? 'error' : 'ok'))
        expect(loads, `seed ${seed}`).toEqual([200, 200, 200, 200])
      }
    },
  )

  test('after an instance was down five times', async () => {
    const made = await setUp(fleet(2))
    for (let round = 0; round < 5; round++) {
      await callFor(made, 0.5, secondIsBroken)
      await callFor(made, 2, works)
    }
    expect(made.call(100, works)).toEqual([50, 50])
  })

  test('if three hash keys fail every second call, wherever they are', async () => {
    const { call, clock, registry } = await setUp(fleet(4))
    const homes = () => Array.from({ length: 40 }, (_, user) => call(1, works, `user ${user}`))
    const before = homes()
    for (let round = 0; round < 200; round++) {
      for (const key of ['a', 'b', 'c']) call(1, () => (round % 2 === 0 ? 'error' : 'ok'), key)
      expect(homes()).toEqual(before)
      await clock.advance(500)
    }
    expect(registry.explain('Web').filter(({ text }) => text.includes('share is'))).toEqual([])
  })

  test('if one instance of a version answers many 4xx', async () => {
    const { call } = await setUp(fleet(3))
    expect(call(300, (at) => (at === 1 ? 'rejected' : 'ok'))).toEqual([100, 100, 100])
  })
})

describe('an instance with almost no share', () => {
  test('is an outlier in explain, the diagnostics and the journal', async () => {
    const { registry, outliers } = await withOutlier()
    expect(outliers()).toBe(1)
    expect(registry.history('Web').filter(({ kind }) => kind.startsWith('outlier'))).toMatchObject([
      { kind: 'outlier' },
    ])
    expect(registry.explain('Web').filter(({ returned }) => !returned)).toMatchObject([
      {
        reason: 'outlier',
        instance: { metadata: { at: 1 } },
        text: expect.stringMatching(/its share is 3 % of the usual one$/) as string,
      },
    ])
  })

  test.each([10, 20, 100])('causes at most one record a minute, with a call every %i ms', async (gapMs) => {
    const made = await setUp(fleet(4))
    const random = new SeededRandom(1)
    // Five failures in a row would cause a pause, which has its own records.
    await callFor(
      made,
      600,
      (at, number) => (at === 1 && number % 5 > 0 && random.chance(0.4) ? 'error' : 'ok'),
      gapMs,
    )
    const { length } = made.registry.history('Web').filter(({ kind }) => kind.startsWith('outlier'))
    expect(length).toBeGreaterThan(0)
    expect(length).toBeLessThanOrEqual(10)
  })

  test('leaves no timer when the registry closes', async () => {
    const { registry, clock } = await withOutlier()
    await Promise.all([registry.close(), clock.advance(5_000)])
    const { steps } = clock
    await clock.advance(60_000)
    expect(clock.steps).toBe(steps)
  })

  test('is no longer one when it has gone', async () => {
    const { registry, registrations, outliers, call } = await withOutlier()
    registrations[1]!.unregister()
    expect(outliers()).toBe(0)
    expect(registry.history('Web').filter(({ kind }) => kind === 'outlier_ended')).toMatchObject([
      { reason: 'gone' },
    ])
    expect(sum(call(30, works).toSpliced(1, 1))).toBe(30)
  })
})

test('explain shows a reduced share, and the lower version that takes the other calls', async () => {
  const { call, registry } = await setUp([OLD, NEW], { safeRollouts: true })
  while (call(1, secondIsFlaky)[0] === 0);
  expect(
    registry.explain('Web').map(({ reason, text }) => [reason, /share is (\d+) %/.exec(text)?.[1]]),
  ).toEqual([
    ['returned', '40'],
    ['returned', undefined],
  ])
})

describe('an idle version beside a flaky one', () => {
  const beside = (end: End) => (at: number, number: number) => (at === 0 ? end : secondIsFlaky(at, number))

  test.each([
    ['open', 1],
    ['error', 3],
    ['rejected', 3],
  ] as const)('whose calls are %s gets at most %i', async (end, calls) => {
    const { call } = await setUp([OLD, NEW])
    const [load] = call(60, beside(end))
    expect(load).toBeGreaterThan(0)
    expect(load).toBeLessThanOrEqual(calls)
  })

  test('takes over although a stream to it is open, and gets few calls while it hangs', async () => {
    const made = await setUp([OLD])
    made.call(1, () => 'open')
    made.registry.register({ name: 'Web', version: NEW, metadata: { at: 1 } })
    const picks = []
    let failures = 0
    for (let done = 0; done < 1_000; done++) {
      const pick = made.registry.acquire('Web', OLD)
      if (pick.service!.version === NEW) finish(pick, done % 3 === 0 && ++failures > 0 ? 'error' : 'ok')
      else if (done < 300) picks.push(pick)
      else finish(pick, 'ok')
      await made.clock.advance(10)
    }
    expect(picks).toHaveLength(2)
    expect(failures).toBeLessThan(130)
  })

  test('takes over although all calls have become slower, as with a slow database', async () => {
    const { registry, clock } = await setUp([OLD])
    const ends = { ok: 0, error: 0 }
    async function run(calls: number, ms: number) {
      for (let done = 0; done < calls; done++) {
        const pick = registry.acquire('Web', OLD)
        await clock.advance(ms)
        const end = pick.service!.version === NEW && (ends.ok + ends.error) % 4 === 0 ? 'error' : 'ok'
        ends[end]++
        finish(pick, end)
      }
    }
    await run(2_000, 10)
    registry.register({ name: 'Web', version: NEW, metadata: { at: 1 } })
    await run(2_000, 50)
    expect(ends.error).toBeLessThan(40)
  })

  test.each([2, 4])('takes over with the balance hash and only %i keys', async (keys) => {
    const { call, clock, warnings } = await setUp([OLD, NEW])
    const random = new SeededRandom(1)
    let failures = 0
    for (let done = 0; done < 2_000; done++) {
      call(
        1,
        (at) => (at === 1 && random.chance(0.2) && ++failures > 0 ? 'error' : 'ok'),
        `zone ${done % keys}`,
      )
      await clock.advance(20)
    }
    expect(failures).toBeLessThan(60)
    expect(warnings).toEqual([expect.stringContaining(NEW)])
  })

  test('gets only a few if it has broken since its last calls', async () => {
    const { call, registry } = await setUp([OLD])
    call(200, works)
    registry.register({ name: 'Web', version: NEW, metadata: { at: 1 } })
    expect(
      call(200, (at, number) => (at === 0 ? 'rejected' : number % 3 === 0 ? 'error' : 'ok'))[0],
    ).toBeLessThan(12)
  })

  test('takes over from a large version long before each of its instances has failed five calls', async () => {
    const made = await setUp(fleet(50, 50))
    const random = new SeededRandom(1)
    let failures = 0
    await callFor(made, 20, (at) => (at >= 50 && random.chance(0.2) && ++failures > 0 ? 'error' : 'ok'))
    expect(failures).toBeLessThan(60)
  })

  test('is not tried if it has no weight', async () => {
    const { call, registrations, outliers } = await setUp([OLD, NEW])
    registrations[0]!.update({ weight: 0 })
    expect([call(200, secondIsFlaky), outliers()]).toEqual([[0, 200], 0])
  })

  test('is not tried if the lookup does not match it', async () => {
    const { registry, outliers } = await setUp([OLD, NEW])
    for (let done = 1; done <= 200; done++)
      finish(registry.acquire('Web', `== ${NEW}`), secondIsFlaky(1, done))
    expect(outliers()).toBe(0)
  })
})

test.each([
  ['one version', fleet(2)],
  ['two versions', fleet(0, 2).concat(OLD, OLD)],
])('two flaky hash keys at one instance move no other key, with %s', async (_, versions) => {
  const { call, clock } = await setUp(versions)
  const users = Array.from({ length: 10 * versions.length }, (_, user) => `user ${user}`)
  const homes = (keys: string[]) => keys.map((key) => call(1, works, key)[0])
  const before = homes(users)
  const flaky = users.filter((_, at) => before[at] === 1).slice(0, 2)
  for (let round = 0; round < 100; round++) {
    for (let done = 0; done < 30; done++) call(1, () => (done % 3 === 0 ? 'error' : 'ok'), flaky[done % 2])
    expect(homes(users.filter((key) => !flaky.includes(key)))).toEqual(
      before.filter((_, at) => !flaky.includes(users[at])),
    )
    await clock.advance(200)
  }
})

test('a release that is flaky for most hash keys loses them, although it works for the others', async () => {
  const { call, clock, warnings } = await setUp(fleet(2, 2))
  const random = new SeededRandom(1)
  let failures = 0
  for (let done = 0; done < 4_000; done++) {
    const user = Math.floor(random.next() * 12)
    const answer = (at: number): End => {
      const fails = at >= 2 && done > 400 && user % 4 > 0 && random.next() < 0.3
      failures += +fails
      return fails ? 'error' : 'ok'
    }
    call(1, answer, `user ${user}`)
    await clock.advance(50)
  }
  // If it kept them, about 800 calls would fail.
  expect(failures).toBeLessThan(160)
  expect(warnings).toEqual([expect.stringContaining(NEW)])
})

describe.each([1, 2, 3, 4, 5])(
  'a release that always fails a quarter of the hash keys, with the seed %i',
  (seed) => {
    async function withBadRelease() {
      const { call, clock } = await setUp(fleet(2, 2))
      const random = new SeededRandom(seed)
      /** Makes 40 calls a second. Returns how many have failed. */
      const run = async (seconds: number, isBad: boolean) => {
        let failures = 0
        for (let done = 0; done < 40 * seconds; done++) {
          const user = Math.floor(random.next() * 50)
          const answer = (at: number): End => {
            const fails = isBad && at >= 2 && user % 4 === 1
            failures += +fails
            return fails ? 'error' : 'ok'
          }
          call(1, answer, `user ${seed} ${user}`)
          await clock.advance(25)
        }
        return { failures }
      }
      const homes = () => Array.from({ length: 50 }, (_, user) => call(1, works, `user ${seed} ${user}`))
      return { run, homes }
    }

    test('does not win them back through the keys that work', async () => {
      const { run } = await withBadRelease()
      // If each of these keys had to move alone, over 200 calls would fail.
      expect((await run(180, true)).failures).toBeLessThan(100)
    })

    test('gets them back once it works', async () => {
      const { run, homes } = await withBadRelease()
      const before = homes()
      await run(60, true)
      await run(240, false)
      expect(homes()).toEqual(before)
    })
  },
)

test.each(Array.from({ length: 10 }, (_, seed) => seed))(
  'an instance that works again gets its hash keys back, although some fail everywhere, with the seed %i',
  async (seed) => {
    const { call, clock } = await setUp(fleet(3))
    const random = new SeededRandom(seed)
    /** Makes 20 calls a second. Returns the part that the first instance got. */
    async function run(seconds: number, failureRate: number) {
      let atFirst = 0
      for (let done = 0; done < 20 * seconds; done++) {
        const user = Math.floor(random.next() * 100)
        const answer = (at: number): End =>
          user < 5 || (at === 0 && random.next() < failureRate) ? 'error' : 'ok'
        atFirst += call(1, answer, `user ${seed} ${user}`)[0]!
        await clock.advance(50)
      }
      return atFirst / (20 * seconds)
    }
    const usual = await run(60, 0)
    await run(60, 0.5)
    expect(await run(20, 0.5)).toBeLessThan(usual / 2)
    await run(300, 0)
    expect(await run(60, 0)).toBeGreaterThan(0.75 * usual)
  },
)

test('a bad release keeps few of six hash keys, although the old version fails now and then', async () => {
  let worst = 0
  for (let seed = 0; seed < 20; seed++) {
    const { call, clock } = await setUp(fleet(2, 2))
    const random = new SeededRandom(seed)
    let failures = 0
    for (let done = 0; done < 6_000; done++) {
      const answer = (at: number): End => {
        const fails = random.next() < (at >= 2 ? 0.4 : 0.01)
        failures += +(fails && at >= 2)
        return fails ? 'error' : 'ok'
      }
      call(1, answer, `user ${seed} ${Math.floor(random.next() * 6)}`)
      await clock.advance(50)
    }
    worst = Math.max(worst, failures / 6_000)
  }
  expect(worst).toBeLessThan(0.03)
})

test.each(Array.from({ length: 20 }, (_, seed) => seed))(
  'a hash key that is flaky at both versions gets neither blamed, with the seed %i',
  async (seed) => {
    const { registry, clock, warnings } = await setUp(fleet(1, 1))
    const random = new SeededRandom(seed)
    for (let done = 0; done < 3_000; done++) {
      const isBad = done > 200 && random.next() < 0.5
      const key = isBad ? `bad ${seed}` : `good ${seed} ${Math.floor(random.next() * 3)}`
      const pick = registry.acquire('Web', OLD, { balance: 'hash', key })
      const end = isBad && random.next() < 0.7 ? 'error' : 'ok'
      clock.setTimer(() => finish(pick, end), 10)
      await clock.advance(Math.ceil(-100 * Math.log(1 - random.next())))
    }
    expect(warnings).toEqual([])
  },
)

test('a busy flaky key moves no key that is rarely used', async () => {
  const { call, clock, warnings } = await setUp(fleet(2))
  const users = Array.from({ length: 20 }, (_, user) => `user ${user}`)
  const homes = () => users.map((key) => call(1, works, key)[0])
  const before = homes()
  for (let round = 0; round < 10; round++) {
    for (let done = 0; done < 100; done++) {
      call(1, () => (done % 3 === 0 ? 'error' : 'ok'), 'busy')
      await clock.advance(200)
    }
    expect(homes()).toEqual(before)
  }
  expect(warnings).toEqual([])
})

test('one flaky host does not move the calls of its version to a lower one', async () => {
  const made = await setUp(fleet(1, 4))
  const loads = await callFor(made, 20, secondIsFlaky)
  expect(loads[0]).toBe(0)
  expect(loads[1]).toBeLessThan(100)
})

test('the calls that a flaky instance loses stay even when instances come and go', async () => {
  const made = await withOutlier()
  made.registrations[0]!.unregister()
  made.registry.register({
    name: 'Web',
    version: OLD,
    metadata: { at: 0 },
    weight: 2 * made.registrations[2]!.instance.weight,
  })
  const [heavy, , light, other] = made.call(1_000, secondIsFlaky)
  expect(heavy / light).toBeCloseTo(2, 0)
  expect(Math.abs(light - other)).toBeLessThan(10)
})

describe('an old version that shares the calls', () => {
  test.each<[string, (number: number) => End]>([
    ['answers only 4xx', () => 'rejected'],
    ['lacks a route', (number) => (number % 3 === 0 ? 'rejected' : 'ok')],
    ['fails a third of them', (number) => (number % 3 === 0 ? 'error' : 'ok')],
  ])('loses them if it %s, and gets them back when it works', async (_, end) => {
    const made = await setUp([OLD, OLD, NEW])
    expect(made.call(1_000, (at, number) => (at === 2 ? 'ok' : end(number)))[2]).toBeGreaterThan(900)
    await callFor(made, 120, works, 20)
    expect(made.call(300, works)).toEqual([100, 100, 100])
  })

  test('keeps them if all versions answer 4xx', async () => {
    const { call } = await setUp([OLD, OLD, NEW])
    expect(call(300, () => 'rejected')).toEqual([100, 100, 100])
  })

  test('keeps them despite its 4xx if the lookup asks for all versions', async () => {
    const { registry, outliers } = await setUp([OLD, OLD, NEW])
    for (let done = 0; done < 300; done++) {
      const pick = registry.acquire('Web', OLD, { versions: 'all' })
      finish(pick, pick.service!.version === OLD ? 'rejected' : 'ok')
    }
    expect(outliers()).toBe(0)
  })

  test('keeps them if all its instances are flaky, and the new version has no room', async () => {
    const { call } = await setUp(fleet(9, 1))
    const loads = call(3_000, (at, number) => (at < 9 && number % 7 === 0 ? 'error' : 'ok'))
    expect(loads[9]).toBeLessThan(400)
  })

  test('loses only the calls of its one flaky instance', async () => {
    const { call } = await setUp(fleet(4, 1))
    call(500, secondIsFlaky)
    const loads = call(100, secondIsFlaky)
    expect(loads[1]).toBeLessThanOrEqual(1)
    expect(Math.min(...loads.toSpliced(1, 1))).toBeGreaterThanOrEqual(24)
  })
})

test('a new version that answers only 4xx keeps its calls', async () => {
  const { call } = await setUp([OLD, OLD, NEW])
  expect(call(300, (at) => (at === 2 ? 'rejected' : 'ok'))).toEqual([100, 100, 100])
})

test.each([
  [1, 1],
  [3, 1],
  [2, 2],
  [3, 5],
  [20, 20],
])(
  'beside %i old instances, the doctor names %i new ones that fail every call, or a third of them',
  async (old, fresh) => {
    for (const [seed, rate] of [1, 0.33, 0.33, 0.33, 0.33].entries()) {
      const random = new SeededRandom(seed)
      const made = await setUp(fleet(old, fresh))
      await callFor(made, 2, works)
      await callFor(made, 10, (at) => (at >= old && random.chance(rate) ? 'error' : 'ok'))
      const [{ findings }] = await Promise.all([made.registry.examine(), made.clock.advance(20_000)])
      expect([findings, made.warnings], `seed ${seed}`).toMatchObject([
        [{ code: 'failing-version' }],
        [expect.stringContaining(NEW)],
      ])
    }
  },
)
