import { describe, expect, test } from 'vitest'
import { NEW, OLD, secondIsBroken, setUp, type End } from './caller.ts'

test('the pauses of a broken instance double', async () => {
  const { call, pause } = await setUp([OLD, OLD])
  const pauses: number[] = []
  while (pauses.length < 3) {
    call(100, secondIsBroken)
    pauses.push(await pause())
  }
  expect(pauses).toEqual([1, 2, 4])
})

test('when all calls fail, an instance that was broken before stays out', async () => {
  const { call } = await setUp([OLD, OLD, OLD])
  call(150, secondIsBroken)
  expect(call(12, () => 'error')[1]).toBe(0)
})

test.each([true, false])(
  'with safeRollouts %s, the recovery of one instance sends no call to a broken one',
  async (safeRollouts) => {
    async function callsToBroken(flaps: boolean) {
      const { call, clock } = await setUp([OLD, OLD, OLD], { safeRollouts })
      let count = 0
      for (let second = 0; second < 120; second++) {
        const isDown = flaps && second % 20 < 6
        count += call(30, (at) => (at === 1 || (at === 2 && isDown) ? 'error' : 'ok'))[1]!
        await clock.advance(1_000)
      }
      return count
    }
    expect(await callsToBroken(true)).toBe(await callsToBroken(false))
  },
)

test('an outage ends for all instances, also if a new one has worked first', async () => {
  const { call, clock, outliers, registry } = await setUp([OLD, OLD, OLD], { safeRollouts: false })
  for (let second = 0; second < 40; second++) {
    call(second < 10 ? 3 : 30, () => 'error')
    await clock.advance(1_000)
  }
  registry.register({ name: 'Web', version: OLD, metadata: { at: 0 } })
  const seen = new Set<number>()
  for (let step = 0; step < 600; step++) {
    call(4, () => 'ok')
    seen.add(outliers())
    await clock.advance(100)
  }
  expect([...seen]).toEqual([3, 0])
})

test('a burst of errors moves no call to an idle version', async () => {
  const { call } = await setUp([OLD, ...Array<string>(6).fill(NEW)])
  expect(call(24, () => 'error')[0]).toBe(0)
})

test('a cancelled test is repeated by a single call', async () => {
  const { call, pause } = await setUp([OLD, NEW])
  call(10, secondIsBroken)
  await pause()
  expect(call(1, () => 'abandoned')).toEqual([0, 1])
  expect(call(4, () => 'open')).toEqual([3, 1])
})

test.each([
  [20, 1],
  [1, 0],
])('five aborts that are %i ms apart make %i outliers', async (ms, expected) => {
  const { call, clock, outliers } = await setUp([OLD, NEW])
  await clock.advance(1_000)
  for (let done = 0; done < 5; done++) {
    call(1, () => 'abandoned')
    await clock.advance(ms)
  }
  expect(outliers()).toBe(expected)
})

describe('the failures of one hash key move only that key', () => {
  const homeOf = (loads: number[]) => loads.findIndex((load) => load > 0)

  test.each([
    ['all its calls', (): End => 'error'],
    ['two of three calls', (_: number, number: number): End => (number % 3 === 0 ? 'ok' : 'error')],
    ['by a time limit', (): End => 'abandoned'],
  ])('if it fails %s on all instances', async (_, answer) => {
    const { call, clock, warnings } = await setUp([OLD, NEW, NEW, NEW])
    const others = () => Array.from({ length: 20 }, (_, user) => call(1, () => 'ok', `user ${user}`))
    const before = others()
    for (let round = 0; round < 30; round++) {
      call(20, answer, 'bad')
      expect(others()).toEqual(before)
      await clock.advance(500)
    }
    expect(warnings).toEqual([])
  })

  test('also if several keys fail', async () => {
    const { call, outliers } = await setUp([OLD, NEW])
    for (let round = 0; round < 50; round++) {
      for (const key of ['a', 'b', 'c']) call(1, () => 'error', key)
      expect(outliers()).toBe(0)
    }
  })

  test('but five keys in a row make an outlier', async () => {
    const { call, outliers } = await setUp([OLD, NEW])
    for (let user = 0, failures = 0; failures < 5; user++) {
      expect(outliers()).toBe(0)
      failures += call(1, secondIsBroken, `user ${user}`)[1]!
    }
    expect(outliers()).toBe(1)
  })

  test.each(['error', 'abandoned'] as const)(
    'after five calls that end as %s, one call tests its instance after each pause, until it works',
    async (end) => {
      const { call, clock, registry } = await setUp([OLD, OLD, OLD])
      const home = homeOf(call(1, () => 'ok', 'key'))
      const broken = (at: number): End => (at === home ? end : 'ok')
      let atHome = 0
      for (let done = 0; done < 20; done++) {
        atHome += call(1, broken, 'key')[home]!
        await clock.advance(20)
      }
      expect(atHome).toBe(5)
      expect(registry.lookup('Web', OLD, { balance: 'hash', key: 'key' })).not.toMatchObject({
        service: { metadata: { at: home } },
      })
      const tests: number[] = []
      for (let second = 0; second < 14; second++) {
        await clock.advance(1_000)
        tests.push(call(5, broken, 'key')[home])
      }
      expect(tests.join('')).toBe('10100010000000')
      await clock.advance(1_000)
      expect(call(5, () => 'ok', 'key')[home]).toBe(5)
    },
  )

  test('the failures that were under way at a move cause no further move', async () => {
    const { call, registry } = await setUp([OLD, OLD, OLD])
    const picks = Array.from({ length: 20 }, () =>
      registry.acquire('Web', OLD, { balance: 'hash', key: 'key' }),
    )
    for (const pick of picks.splice(0, 5)) pick.report('error')
    const host = homeOf(call(1, () => 'error', 'key'))
    for (const pick of picks) pick.report('error')
    expect(call(4, () => 'error', 'key')[host]).toBe(4)
  })

  test.each([
    [30, 'error'],
    [4, 'error'],
    [4, 'overdue'],
  ] as const)('none of %i keys moves if all calls end as %s', async (users, failure) => {
    const { call } = await setUp(Array<string>(6).fill(OLD))
    const homes = (end: End) =>
      Array.from({ length: users }, (_, user) => homeOf(call(1, () => end, `user ${user}`)))
    const before = homes('ok')
    for (let round = 0; round < 12; round++) homes(failure)
    homes('ok')
    expect(homes('ok')).toEqual(before)
  })

  test('long polls that are rarely answered make no outlier', async () => {
    const { call, clock, outliers } = await setUp([OLD, OLD])
    const users = Array.from({ length: 60 }, (_, user) => `user ${user}`)
    const groups = [0, 1].map((at) => users.filter((each) => homeOf(call(1, () => 'ok', each)) === at))
    // The first instance has few users, so most of its failures are repeats.
    for (let done = 0; done < 300; done++) {
      call(1, (_, number) => (number % 50 === 0 ? 'ok' : 'overdue'), groups[0][done % 2])
      call(1, (_, number) => (number % 47 === 0 ? 'ok' : 'overdue'), groups[1][done % 20])
      await clock.advance(100)
      expect(outliers()).toBe(0)
    }
  })

  test('keys leave two broken instances for one that has had no call', async () => {
    const { call } = await setUp([OLD, OLD, OLD])
    const users = Array.from({ length: 30 }, (_, user) => `user ${user}`)
    const keys = [0, 1].map((at) => users.find((each) => homeOf(call(1, () => 'released', each)) === at))
    const round = () => keys.map((key) => homeOf(call(1, (at) => (at < 2 ? 'error' : 'ok'), key)))
    for (let done = 0; done < 45; done++) round()
    expect(round()).toEqual([2, 2])
  })

  test('the key of a client that reports only errors returns', async () => {
    const { call, clock } = await setUp([OLD, OLD, OLD])
    const home = homeOf(call(5, () => 'error', 'key'))
    expect(call(5, () => 'released', 'key')[home]).toBe(0)
    await clock.advance(1_000)
    expect(call(5, () => 'released', 'key')[home]).toBe(5)
  })

  test('the only key of a release that fails a third of its calls leaves it', async () => {
    const { call } = await setUp([OLD, OLD, NEW])
    const key = Array.from({ length: 30 }, (_, user) => `user ${user}`).find(
      (each) => homeOf(call(1, () => 'released', each)) === 2,
    )
    expect(call(300, (at, number) => (at === 2 && number % 3 === 0 ? 'error' : 'ok'), key)[2]).toBeLessThan(
      60,
    )
  })

  test('a key that gets only 4xx from an old version stays there', async () => {
    const { call, outliers } = await setUp([OLD, OLD, NEW])
    const keys = Array.from({ length: 30 }, (_, user) => `user ${user}`)
    const [polling, other] = [0, 2].map((at) =>
      keys.find((each) => homeOf(call(1, () => 'released', each)) === at),
    )
    for (let round = 0; round < 50; round++) {
      call(1, () => 'rejected', polling)
      call(1, () => 'ok', other)
    }
    expect(outliers()).toBe(0)
  })

  test('a key does not move to an outlier', async () => {
    const { call } = await setUp([OLD, OLD])
    const home = homeOf(call(1, () => 'ok', 'key'))
    call(20, (at) => (at === home ? 'ok' : 'error'))
    expect(call(20, () => 'error', 'key')[home]).toBe(20)
  })

  test('a moved key follows the changes of the service', async () => {
    const { call, registry } = await setUp([OLD, OLD, OLD])
    const home = homeOf(call(5, () => 'error', 'key'))
    const host = homeOf(call(1, () => 'ok', 'key'))
    registry.registrations()[host]!.unregister()
    expect(homeOf(call(1, () => 'ok', 'key'))).toBe(3 - home - host)
  })

  test('a key that has failed everywhere tries all instances again', async () => {
    const { call } = await setUp([OLD, OLD, OLD])
    expect(call(30, () => 'error', 'key')).toEqual([10, 10, 10])
  })

  test('idle long polls stay where other keys get answers', async () => {
    const { call } = await setUp([OLD, OLD])
    const loads = Array.from({ length: 10 }, () => {
      for (let user = 0; user < 20; user++) call(1, () => 'ok', `user ${user}`)
      return homeOf(call(1, () => 'abandoned', 'idle'))
    })
    expect(new Set(loads).size).toBe(1)
  })

  test('without the option, its errors count against the instance', async () => {
    const { call, outliers } = await setUp([OLD, OLD], { safeRollouts: false })
    call(5, () => 'error', 'key')
    expect(outliers()).toBe(1)
  })
})

test('a hash key that fails on each new instance reaches the old one', async () => {
  const { call } = await setUp([OLD, ...Array<string>(5).fill(NEW)])
  for (let user = 0; user < 50; user++) call(1, () => 'ok', `user ${user}`)
  expect(call(40, (at) => (at === 0 ? 'ok' : 'error'), 'tenant')[0]).toBeGreaterThanOrEqual(15)
})

test.each([
  [{}, 0],
  [{ outlierErrors: Infinity }, 1],
  [{ safeRollouts: false }, 1],
])('with %j, a row of errors after a success causes %i warnings at once', async (options, expected) => {
  const { call, warnings } = await setUp([OLD, NEW], options)
  call(6, (_, number) => (number === 1 ? 'ok' : 'error'))
  expect(warnings).toHaveLength(expected)
})

test('errors just after an abort count', async () => {
  const { call } = await setUp([OLD, NEW])
  call(1, () => 'abandoned')
  expect(call(10, secondIsBroken)).toEqual([5, 5])
})

test('in a flood of failures, each instance is still avoided after five', async () => {
  const { call } = await setUp(Array<string>(21).fill(OLD))
  expect(call(300, (at) => (at === 0 ? 'ok' : 'error'))[0]).toBe(200)
})

test('the instance that an outage hit first is back when the others fail too', async () => {
  const { call } = await setUp([OLD, NEW])
  expect(call(11, () => 'error')).toEqual([5, 6])
})

test('a failing version is named although some of its calls are open', async () => {
  const { call, warnings } = await setUp([OLD, NEW])
  call(6, (_, number) => (number === 1 ? 'open' : 'error'))
  expect(warnings).toHaveLength(1)
})

test('errors that end during a pause do not lengthen it', async () => {
  const { call, pause } = await setUp([OLD])
  call(9, () => 'error')
  expect(await pause()).toBe(1)
})

test('a client that reports only errors gets all instances back when the last one has a row of them too', async () => {
  const { call, outliers } = await setUp([OLD, OLD])
  call(20, (at) => (at === 1 ? 'error' : 'released'))
  expect(outliers()).toBe(1)
  call(10, (_, number) => (number % 2 === 0 ? 'error' : 'released'))
  expect(outliers()).toBe(0)
})
