import { describe, expect, test, vi } from 'vitest'
import type { RequestOptions } from '../../../src/calls/http/index.ts'
import type { ServiceSpec } from '../../../src/index.ts'
import { Answer } from '../../../src/registry/lookup/answer.ts'
import { Selector } from '../../../src/registry/lookup/selector.ts'
import { onStage, type Server, type Stage } from './queue-stage.ts'

const pool = { connections: 1 }
const ONE_RETRY = { limit: 1, afterMs: 0 }
const BALANCES = ['weighted', 'round-robin', 'random', 'least-pending', 'hash', 'first'] as const

const numbersAt = ({ open }: Server): number[] => [...open.keys()].map(({ number }) => number)

async function callTimes(stage: Stage, count: number, options?: RequestOptions): Promise<void> {
  for (let made = 0; made < count; made++) stage.call(options)
  await stage.net.run(0)
}

describe('who gets a waiting call', () => {
  test.each<[string, Partial<ServiceSpec>, RequestOptions]>([
    ['weight 0', { weight: 0 }, {}],
    ['another zone', { zone: 'far' }, { zone: 'near' }],
    ['an older version', { version: '1.0.0' }, {}],
    ['a later place', {}, { balance: 'first' }],
  ])('an instance with %s gets it only when the usual one has left', (_, fields, options) =>
    onStage({ pool }, async (stage) => {
      const [usual, other] = [{ zone: 'near' }, fields].map((own) =>
        stage.serve({ version: '1.1.0', ...own }),
      )
      await callTimes(stage, 3, options)
      await stage.answer(usual)
      expect([numbersAt(usual), numbersAt(other)]).toEqual([[1], []])
      usual.handle.unregister()
      await stage.net.run(0)
      expect(numbersAt(other)).toEqual([2])
    }),
  )

  test.each(['weight', 'shift'])(
    'a canary gets only its share by %s, although its slot is always free',
    (how) =>
      onStage({ pool, versions: 'all', deadlineMs: 60_000 }, async (stage) => {
        const usual = stage.serve(how === 'weight' ? { weight: 95 } : {})
        const canary = stage.serve(how === 'weight' ? { weight: 5 } : { version: '1.1.0' })
        const shift = { service: 'Web', version: '1.1.0', percent: 5, reason: 'a test', forMs: 60_000 }
        if (how === 'shift') stage.caller.registry.levers.pull({ kind: 'shift', scope: 'node', ...shift })
        await callTimes(stage, 100)
        while (canary.open.size > 0) await stage.answer(canary)
        expect(stage.calls.filter(({ end }) => end === 200)).toHaveLength(5)
        usual.handle.update({ weight: 1_000 })
        while (usual.open.size + canary.open.size > 0)
          await stage.answer(usual.open.size > 0 ? usual : canary)
        expect(stage.calls.filter(({ end }) => end === 200)).toHaveLength(100)
      }),
  )

  test.each([
    ['weighted', 1],
    ['round-robin', 7],
  ] as const)(
    'with %s, a new call whose choice is full takes a free instance of weight %i',
    (balance, weight) =>
      onStage({ pool, balance }, async (stage) => {
        const [, free] = [stage.serve(), stage.serve({ weight })]
        await callTimes(stage, 2)
        for (let number = 2; number < 6; number++) {
          await stage.answer(free)
          await callTimes(stage, 1)
          expect(numbersAt(free)).toEqual([number])
        }
      }),
  )

  test('a retry that has only an older version left waits for that', () =>
    onStage({ pool, retry: ONE_RETRY }, async (stage) => {
      const [old, fresh] = [stage.serve(), stage.serve({ version: '1.1.0' })]
      stage.call({ requirement: '=1.0.0' })
      await callTimes(stage, 1)
      await stage.answer(fresh, 503)
      expect([numbersAt(old), numbersAt(fresh)]).toEqual([[0], []])
      await stage.answer(old)
      expect(numbersAt(old)).toEqual([1])
    }))

  test('with hash, only its own instance', () =>
    onStage({ pool }, async (stage) => {
      const servers = [stage.serve(), stage.serve(), stage.serve()]
      await callTimes(stage, 5, { balance: 'hash', key: 'ada' })
      const own = stage.calls[0].arrivals[0].server
      for (let number = 0; number < 5; number++) {
        expect(servers.flatMap(numbersAt)).toEqual([number])
        await stage.answer(own)
      }
    }))

  test.each([1, 2])('an outlier with %i connections gets none, until its pause ends', (connections) =>
    onStage({ pool: { connections }, timeoutMs: 600_000 }, async (stage) => {
      const [broken, busy] = [stage.serve(), stage.serve()]
      const isOutlier = () => stage.caller.registry.explain('Web').some(({ reason }) => reason === 'outlier')
      while (!isOutlier()) {
        await callTimes(stage, 1)
        await (broken.open.size > 0 ? stage.answer(broken, 503) : stage.answer(busy))
      }
      await callTimes(stage, 50)
      // Enough other calls for a trial.
      for (let count = 0; count < 20; count++) await stage.answer(busy)
      expect([broken.open.size, busy.open.size]).toEqual([0, connections])
      await stage.net.until('one call tests the instance', 60_000, () => broken.open.size === 1)
      await stage.answer(broken)
      expect(broken.open.size).toBe(connections)
    }),
  )

  test('retries go first, in their order, and not to the instance that has failed them', () =>
    onStage({ pool, retry: ONE_RETRY, balance: 'round-robin' }, async (stage) => {
      const [broken, busy] = [stage.serve(), stage.serve()]
      await callTimes(stage, 6)
      const failed = []
      for (let count = 0; count < 2; count++) {
        failed.push(...numbersAt(broken))
        await stage.answer(broken, 503)
      }
      for (const number of [...failed, 4]) {
        await stage.answer(busy)
        expect(numbersAt(busy)).toEqual([number])
      }
    }))

  test('a slot is given without a pass over the calls that wait', () =>
    onStage({ pool }, async (stage) => {
      const server = stage.serve()
      await callTimes(stage, 2_000)
      const choose = vi.spyOn(stage.caller.registry.internals.lookups.selectorOfCalls('Web'), 'choose')
      server.handle.update({ metadata: { load: 1 } })
      await stage.answer(server)
      expect([numbersAt(server), choose.mock.calls.length]).toEqual([[1], 0])
    }))
})

describe('the times of a waiting call', () => {
  /** The only connection is taken until `freeAtMs`. Returns when the next call is sent and when it ends, and how. */
  async function timesOf(options: RequestOptions, freeAtMs: number) {
    let times: unknown
    await onStage({ pool }, async (stage) => {
      const server = stage.serve({ timeoutMs: 1_000 })
      stage.call({ timeoutMs: 60_000 })
      const call = stage.call(options)
      await stage.net.run(freeAtMs)
      await stage.answer(server)
      await stage.net.run(60_000)
      times = [call.arrivals.map(({ at }) => at - call.madeAt), call.endedAt! - call.madeAt, call.end]
    })
    return times
  }

  test.each<[string, RequestOptions, number, number[], number]>([
    ['timeoutMs begins when it is sent', {}, 900, [900], 1_900],
    ['it waits as long as its attempt could take', {}, 1_100, [], 1_000],
    ['it waits as long as all attempts could take', { retry: { limit: 2, afterMs: 100 } }, 9_000, [], 3_200],
    ['it then has its whole time', { retry: { limit: 1, afterMs: 100 } }, 2_000, [2_000, 3_100], 4_100],
    ['it waits until its deadline', { deadlineMs: 7_000 }, 9_000, [], 7_000],
    ['its deadline includes the wait', { deadlineMs: 7_000 }, 6_500, [6_500], 7_000],
  ])('%s', async (_, options, freeAtMs, sentAt, endMs) => {
    expect(await timesOf(options, freeAtMs)).toEqual([sentAt, endMs, 'ROLLCALL_CALL_TIMEOUT'])
  })

  test('an abort ends it at once, and the next call moves up', () =>
    onStage({ pool }, async (stage) => {
      const server = stage.serve()
      await callTimes(stage, 3)
      stage.calls[1].aborter.abort()
      await stage.answer(server)
      expect([stage.calls[1].end, numbersAt(server)]).toEqual(['aborted', [2]])
    }))

  test('it fails at once when the last instance leaves', () =>
    onStage({ pool }, async (stage) => {
      const server = stage.serve()
      await callTimes(stage, 3)
      server.handle.unregister()
      await stage.net.run(0)
      expect(stage.calls.map(({ end }) => end)).toEqual([
        undefined,
        'ROLLCALL_CALL_NOSERVICE',
        'ROLLCALL_CALL_NOSERVICE',
      ])
    }))
})

describe('with deadlineMs', () => {
  /** Each call takes the time that `msOf` gives. */
  function serveIn(stage: Stage, msOf: (number: number) => number) {
    stage.onArrival = (call, server) =>
      void stage.net.clock.setTimer(() => server.open.get(call)?.(200), msOf(call.number))
    return stage.serve()
  }

  async function callEvery(stage: Stage, ms: number, count: number, options?: RequestOptions) {
    const calls = []
    for (let made = 0; made < count; made++) {
      calls.push(stage.call(options))
      await stage.net.run(ms)
    }
    await stage.net.run(5_000)
    return calls
  }

  const LIMITED = { pool: { connections: 2 }, deadlineMs: 2_000 }

  test.each<[string, (number: number) => number, number]>([
    ['the same time', () => 200, 95],
    ['between 50 and 350 ms', (number) => 50 + ((number * 7_919) % 301), 80],
    ['10 ms at first', (number) => (number < 50 ? 10 : 200), 95],
  ])('twice the capacity keeps the instance useful if calls take %s', (_, msOf, least) =>
    onStage(LIMITED, async (stage) => {
      serveIn(stage, msOf)
      const calls = (await callEvery(stage, 50, 600)).slice(300, 500)
      expect(calls.filter(({ end }) => end === 200).length).toBeGreaterThanOrEqual(least)
    }),
  )

  test('the cutoff grows when the instance gets slower', () =>
    onStage(LIMITED, async (stage) => {
      serveIn(stage, () => (stage.net.clock.now() - stage.calls[0].madeAt < 6_000 ? 110 : 500))
      const calls = (await callEvery(stage, 25, 1_200)).slice(800, 1_100)
      expect(calls.filter(({ end }) => end === 200).length).toBeGreaterThanOrEqual(27)
    }))

  /** The second call is sent with 600 ms left, and runs out of time at 2 s. The third one then takes `thirdMs`. */
  async function afterOneRanOut(stage: Stage, thirdMs: number) {
    serveIn(stage, (number) => [1_400, 1_400, thirdMs][number] ?? 10)
    await callTimes(stage, 2)
    await stage.net.run(2_001)
    expect(stage.calls.map(({ end }) => end)).toEqual([200, 'ROLLCALL_CALL_TIMEOUT'])
  }

  test.each<[string, number, number, number, boolean]>([
    ['less than twice its time is not sent', 0, 900, 2_000, false],
    ['more than twice its time is sent', 0, 700, 2_000, true],
    ['three quarters of its deadline is sent', 0, 200, 1_000, true],
    ['a shorter deadline than that time is sent', 0, 400, 500, true],
    ['little time is sent once the overload is over', 2_000, 1_900, 2_000, true],
  ])('after a queued call has run out of time, one with %s', (_, pauseMs, waitMs, deadlineMs, isSent) =>
    onStage({ ...LIMITED, pool }, async (stage) => {
      await afterOneRanOut(stage, waitMs)
      await stage.net.run(pauseMs)
      stage.call()
      const [call] = await callEvery(stage, 0, 1, { deadlineMs })
      expect(call.end).toBe(isSent ? 200 : 'ROLLCALL_CALL_TIMEOUT')
      expect(call.arrivals).toHaveLength(isSent ? 1 : 0)
    }),
  )

  test.each<[string, number[]]>([
    ['slow calls', [700, 700]],
    ['a call that hangs after a short wait', [100, 9_000]],
  ])('quick calls are sent behind %s', (_, times) =>
    onStage({ ...LIMITED, pool }, async (stage) => {
      serveIn(stage, (number) => times[number] ?? 5)
      await callTimes(stage, 2)
      await stage.net.run(400)
      const calls = await callEvery(stage, 0, 20)
      expect(calls.map(({ end }) => end)).toEqual(Array(20).fill(200))
    }),
  )
})

test('a slot is given without a pass over the filters of the waiting calls', () =>
  onStage({ pool }, async (stage) => {
    const server = stage.serve({ metadata: { tenant: 'shared' } })
    for (let count = 0; count < 1_000; count++) stage.call({ metadata: { tenant: ['shared', `t${count}`] } })
    await stage.net.run(0)
    const takers = vi.spyOn(Selector.prototype, 'takers').mockClear()
    for (let count = 0; count < 10; count++) await stage.answer(server)
    expect(takers.mock.calls.length).toBeLessThan(100)
    expect(numbersAt(server)).toEqual([10])
  }))

test.each(['close', 'shutdown'] as const)('queued calls and retries finish after registry.%s()', (method) =>
  onStage({ pool, nodes: 1, retry: { limit: 1, afterMs: 10 } }, async (stage) => {
    const { net, caller } = stage
    const server = stage.serve({}, stage.nodes[0])
    await net.until('it is known', 5_000, () => caller.registry.services().length === 1)
    await callTimes(stage, 3)
    await net.settle(caller.registry[method]())
    stage.call()
    for (const status of [200, 200, 503, 200]) {
      await net.until('it has a call', 1_000, () => server.open.size > 0)
      await stage.answer(server, status)
    }
    expect(stage.calls.map(({ end }) => end)).toEqual([200, 200, 200, 'ROLLCALL_CLOSED'])
    expect(caller.registry.services()).toEqual([])
  }),
)

test.each<[RequestOptions, number]>([
  [{}, 2_000],
  [{ timeoutMs: 300 }, 300],
  [{ deadlineMs: 300 }, 150],
  [{ timeoutMs: 100, deadlineMs: 1_000 }, 100],
])('with %o, a host that does not answer a connection is left after %i ms', (options, ms) =>
  onStage({ nodes: 2, balance: 'first' }, async (stage) => {
    const { net, caller } = stage
    const servers = stage.nodes.map((node) => stage.serve({}, node))
    await net.until('both are known', 5_000, () => caller.registry.services().length === 2)
    const first = caller.registry.lookup('Web', undefined, { balance: 'first' })
    const [silent, other] = first.ok && servers[0].id === first.service.id ? servers : servers.toReversed()
    net.isolate(silent.node)
    const call = stage.call(options)
    await net.run(ms + 50)
    await stage.answer(other)
    expect([call.arrivals.map(({ at }) => at - call.madeAt), call.end]).toEqual([[ms], 200])
  }),
)

test.each(BALANCES)(
  'with %s, a retry finds an untried one of 1,000 instances without a pass over them',
  (balance) =>
    onStage({ balance, retry: { limit: 3, afterMs: 0 }, retryBudget: 10 }, async (stage) => {
      for (let count = 0; count < 1_000; count++) stage.serve()
      const pass = vi.spyOn(Answer.prototype, 'partsWithout').mockClear()
      for (let count = 0; count < 3; count++) {
        const { arrivals } = stage.call(balance === 'hash' ? { key: `user ${count}` } : {})
        await stage.net.run(0)
        for (const status of [503, 503, 503, 200]) await stage.answer(arrivals.at(-1)!.server, status)
        expect(new Set(arrivals.map(({ server }) => server)).size).toBe(4)
      }
      expect(stage.calls.map(({ end }) => end)).toEqual([200, 200, 200])
      expect(pass).not.toHaveBeenCalled()
    }),
)
