import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry, type Instance } from '../../../src/index.ts'
import { cluster, MemoryNetwork, memoryTransport, SimulatedNetwork } from '../../../src/testing/index.ts'
import { localNodeOf } from '../../../src/tracker/local-node.ts'
import { CountedClock } from '../../support/counted-clock.ts'
import { keptLog } from '../../support/kept-log.ts'

const BILLING = { name: 'Billing', version: '1.0.0' }
const SIGNALS = ['SIGHUP'] as const

/** The registry under test knows Stock, which runs on `other`. */
async function start({ offers = true } = {}) {
  const net = new SimulatedNetwork({ seed: 1 })
  const { logger, warnings } = keptLog()
  const [other, own] = await cluster(2, { net, each: (index) => (index === 0 ? {} : { logger }) })
  const { registry } = own!
  other!.registry.register({ name: 'Stock', version: '1.0.0' })
  if (offers) registry.register(BILLING)
  await net.run(3_000)
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true)
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never)
  const listeners = process.listenerCount('SIGHUP')
  onTestFinished(async () => {
    await net.settle(registry.close())
    await expect.poll(() => process.listenerCount('SIGHUP')).toBe(listeners)
    kill.mockRestore()
    exit.mockRestore()
    process.exitCode = undefined
    net.end()
  })
  const began = net.clock.now()
  /** In tenths of a second, rounded down. */
  const now = () => Math.floor((net.clock.now() - began) / 100) * 100
  const sleep = (ms: number) => new Promise<void>((resolve) => net.clock.setTimer(resolve, ms))
  const timeOf = (promise: Promise<unknown>) => net.settle(promise.then(now), 200_000)
  const raise = () => process.emit('SIGHUP', 'SIGHUP')
  const canCall = () => [registry.internals.lifecycle.allowsCalls, registry.lookup('Stock').ok]
  return {
    net,
    own: own!,
    peer: other!,
    registry,
    other: other!.registry,
    warnings,
    kill,
    now,
    sleep,
    timeOf,
    raise,
    canCall,
  }
}

describe('S1: calls and lookups', () => {
  test('work during after, and end with the shutdown', async () => {
    const { registry, sleep, timeOf, canCall } = await start()
    const after = vi.fn(() => sleep(60_000).then(() => [registry.closed, ...canCall()]))
    await timeOf(registry.shutdown({ after }))
    expect(after).toHaveResolvedWith([true, true, true])
    expect(canCall()).toEqual([false, false])
  })

  test('work for graceMs after a signal', async () => {
    const { net, registry, timeOf, raise, canCall } = await start({ offers: false })
    const stopped = registry.shutdown({ signals: SIGNALS, graceMs: 5_000 })
    raise()
    await net.run(4_900 - (await timeOf(stopped)) - 100)
    expect(canCall()).toEqual([true, true])
    await net.run(300)
    expect(canCall()).toEqual([false, false])
  })

  test('outlast the graceMs of a signal while after runs', async () => {
    const { registry, sleep, timeOf, raise, canCall } = await start()
    const after = vi.fn(() => sleep(60_000).then(canCall))
    const stopped = registry.shutdown({ signals: SIGNALS, after })
    raise()
    await timeOf(stopped)
    expect(after).toHaveResolvedWith([true, true])
  })

  test.each([
    ['close() in the drain', 500, 'registry'],
    ['close() in after', 15_000, 'registry'],
    ['the tracker in the drain', 500, 'tracker'],
  ])('end with %s, and a signal does not bring them back', async (_, atMs, what) => {
    const { net, registry, sleep, timeOf, raise, canCall } = await start()
    const stopped = registry.shutdown({ signals: SIGNALS, after: () => sleep(20_000) })
    void registry.shutdown()
    await net.run(atMs)
    const closed = (what === 'tracker' ? registry.tracker : registry).close()
    expect(registry.internals.lifecycle.allowsCalls).toBe(false)
    await net.settle(closed)
    await net.run(100)
    raise()
    expect(canCall()).toEqual([false, false])
    await timeOf(stopped)
  })
})

describe('S2: stopping', () => {
  test('aborts after settleMs, before until', async () => {
    const { registry, now, timeOf } = await start()
    const onAbort = vi.fn(now)
    registry.stopping.addEventListener('abort', onAbort)
    const until = vi.fn(() => registry.stopping.aborted)
    expect(await timeOf(registry.shutdown({ settleMs: 700, until }))).toBe(700)
    expect(onAbort).toHaveReturnedWith(700)
    expect(until).toHaveReturnedWith(true)
  })

  test.each([
    ['shutdown', false],
    ['close', true],
  ] as const)('aborts at once at %s, if the process offers something: %s', async (method, offers) => {
    const { registry, timeOf } = await start({ offers })
    expect(registry.stopping.aborted).toBe(false)
    const stopped = registry[method]()
    expect(registry.stopping.aborted).toBe(true)
    expect(await timeOf(stopped)).toBe(0)
  })

  test.each(['shutdown', 'close'] as const)('may have a listener that calls %s', async (method) => {
    const { registry, timeOf } = await start({ offers: false })
    const after = vi.fn()
    registry.stopping.addEventListener('abort', () => void registry[method]())
    await timeOf(registry.shutdown({ after }))
    expect(after).toHaveBeenCalledOnce()
  })

  test('an until that graceMs cuts is in the log, and its signal aborts', async () => {
    const { registry, warnings, timeOf } = await start()
    for (const until of [() => 1, () => 2]) void registry.shutdown({ until })
    const until = vi.fn((signal: AbortSignal) => new Promise((_, reject) => (signal.onabort = reject)))
    expect(await timeOf(registry.shutdown({ graceMs: 3_000, until }))).toBe(3_000)
    expect(until.mock.calls[0]![0].aborted).toBe(true)
    expect(warnings).toEqual([
      'graceMs (3000 ms) has passed, so the shutdown cuts 1 unfinished function "until". Raise graceMs if the work needs more time',
    ])
  })

  test('an until that gets no time is called, but not blamed', async () => {
    const { registry, warnings, timeOf } = await start()
    const until = vi.fn(({ aborted }: AbortSignal) => aborted)
    expect(await timeOf(registry.shutdown({ graceMs: 0, until }))).toBe(0)
    expect([until.mock.results, warnings]).toEqual([[{ type: 'return', value: true }], []])
  })
})

describe('shutdowns that overlap', () => {
  test.each([
    [{ settleMs: 3_000 }, {}, 3_000],
    [{ settleMs: 5_000 }, {}, 3_500],
    [{ settleMs: 5_000 }, { settleMs: 300 }, 500],
    [{ settleMs: 300 }, { settleMs: 5_000 }, 300],
    [{ settleMs: 5_000 }, { graceMs: 5_000 }, 2_700],
  ])('%j, and %j after 200 ms, call each until at %i ms', async (first, second, atMs) => {
    const { net, registry, now, timeOf } = await start()
    const untils = [vi.fn(now), vi.fn(now)] as const
    void registry.shutdown({ ...first, until: untils[0] })
    await net.run(200)
    await timeOf(registry.shutdown({ ...second, until: untils[1] }))
    expect(untils.map(({ mock }) => mock.results)).toEqual(
      untils.map(() => [{ type: 'return', value: atMs }]),
    )
  })

  test.each([
    [30_000, undefined, 9_000],
    [30_000, 1_000, 3_000],
    [4_000, 30_000, 4_000],
  ])('graceMs %i, and %s after 2 s, end at %i ms', async (first, second, atMs) => {
    const { net, registry, timeOf } = await start()
    const stopped = registry.shutdown({ graceMs: first })
    await net.run(2_000)
    void registry.shutdown({ graceMs: second })
    expect(await timeOf(stopped)).toBe(atMs)
  })

  test('wait for an until that comes after the others have begun, and call each once', async () => {
    const { net, registry, sleep, timeOf } = await start()
    const until = vi.fn(() => sleep(2_000))
    const stopped = registry.shutdown({ until })
    await net.run(2_000)
    void registry.shutdown({ until })
    void registry.shutdown({ until: () => sleep(3_000) })
    expect([await timeOf(stopped), until.mock.calls.length]).toEqual([5_000, 1])
  })

  test('end with a late until that tells the end of the calls', async () => {
    const { net, registry, timeOf } = await start()
    const stopped = registry.shutdown()
    await net.run(2_000)
    void registry.shutdown({ until: () => undefined })
    expect(await timeOf(stopped)).toBe(2_000)
  })

  test('wait for the until of a handler of the same signal, although nothing is offered', async () => {
    const { registry, sleep, timeOf, raise } = await start({ offers: false })
    const stopped = registry.shutdown({ signals: SIGNALS })
    process.once('SIGHUP', () => void registry.shutdown({ until: () => sleep(2_000) }))
    raise()
    expect(await timeOf(stopped)).toBe(3_000)
  })

  test.each([
    ['before', false, 5_000],
    ['after', false, 5_000],
    ['before', true, 7_000],
    ['after', true, 7_000],
  ])(
    'run the until of a call that began to wait for its signal %s, but ignore its times. Offers: %s',
    async (when, offers, atMs) => {
      const { registry, sleep, timeOf } = await start({ offers })
      const listen = () => registry.shutdown({ signals: SIGNALS, graceMs: 1, until: () => sleep(4_000) })
      if (when === 'before') void listen()
      const stopped = registry.shutdown()
      if (when === 'after') void listen()
      expect(await timeOf(stopped)).toBe(atMs)
    },
  )

  test('wait for a drain of one registration that began earlier', async () => {
    const { registry, timeOf } = await start()
    void registry.registrations()[0]!.drain({ graceMs: 4_000 })
    expect(await timeOf(registry.shutdown({ until: () => undefined }))).toBe(4_000)
  })

  test('end at close(), which calls no until', async () => {
    const { net, registry, timeOf } = await start()
    const until = vi.fn()
    const stopped = registry.shutdown({ until })
    await net.run(200)
    void registry.close()
    expect(await timeOf(stopped)).toBe(200)
    await timeOf(registry.shutdown({ until }))
    await net.run(20_000)
    expect(until).not.toHaveBeenCalled()
  })
})

test('a shutdown leaves no timer', async () => {
  const clock = new CountedClock()
  const registry = await createRegistry({ clock, transport: memoryTransport(new MemoryNetwork({ clock })) })
  const until = () => undefined
  void registry.shutdown({ graceMs: 60_000, settleMs: 50_000, until })
  await Promise.all([registry.shutdown({ graceMs: 30_000, settleMs: 0, until }), clock.pass(1_000)])
  expect(clock.pending).toBe(0)
})

describe('S3: after', () => {
  test.each([0, 2_000])('of another call is awaited by a shutdown at %i ms', async (atMs) => {
    const { net, registry, sleep, timeOf, warnings } = await start({ offers: false })
    void registry.shutdown({ after: () => sleep(5_000) })
    await net.run(atMs)
    expect(await timeOf(registry.shutdown())).toBe(5_000)
    await net.run(20_000)
    expect(warnings).toEqual([])
  })

  test.each([
    [undefined, 10_000],
    [1_000, 10_000],
    [25_000, 25_000],
  ])('of another call with graceMs %s is awaited for %i ms', async (graceMs, atMs) => {
    const { registry, sleep, timeOf, warnings } = await start({ offers: false })
    const first = registry.shutdown({ graceMs, after: () => sleep(60_000) })
    expect(await timeOf(registry.shutdown())).toBe(atMs)
    expect(await timeOf(first)).toBe(60_000)
    expect(warnings).toEqual([expect.stringContaining(`has not finished within ${atMs / 1_000} s`)])
  })

  test('may await a serve that waits for the stop, also after a signal', async () => {
    const { registry, timeOf, raise, warnings, kill, net } = await start({ offers: false })
    const waiting = Promise.withResolvers()
    const stopped = registry.shutdown({ signals: SIGNALS, after: () => waiting.promise })
    raise()
    waiting.resolve(registry.internals.stopRequests.finished)
    expect(await timeOf(stopped)).toBe(10_000)
    await net.settle(registry.internals.stopRequests.finished)
    expect([warnings, kill.mock.calls.length]).toEqual([[expect.stringContaining('within 10 s')], 1])
  })

  test('does not wait for itself if it calls shutdown', async () => {
    const { registry, timeOf, warnings } = await start({ offers: false })
    const inner = vi.fn()
    void registry.shutdown({ after: () => undefined })
    const after = async () => {
      await new Promise(setImmediate)
      await registry.shutdown({ after: inner })
    }
    expect(await timeOf(registry.shutdown({ after }))).toBeLessThan(1_000)
    expect([inner.mock.calls.length, warnings]).toEqual([1, []])
  })

  test('does not wait for a slow one of its own registry, also when a quick one has ended', async () => {
    const { registry, now, sleep, timeOf } = await start({ offers: false })
    for (const ms of [0, 5_000]) void registry.shutdown({ after: () => sleep(ms) })
    const after = vi.fn(() => sleep(1_000).then(() => registry.shutdown().then(now)))
    await timeOf(registry.shutdown({ after }))
    expect(after).toHaveResolvedWith(1_000)
  })

  test('runs on a registry that has ended, and takes no listener', async () => {
    const { registry, sleep, timeOf } = await start({ offers: false })
    await timeOf(registry.shutdown())
    const before = process.listenerCount('SIGHUP')
    const stopped = registry.shutdown({ signals: SIGNALS, after: () => sleep(3_000) })
    expect(process.listenerCount('SIGHUP')).toBe(before)
    expect([await timeOf(registry.shutdown()), await timeOf(stopped)]).toEqual([3_000, 3_000])
  })

  test.each(['shutdown', 'close'] as const)(
    'is not cut by a first signal after %s, which ends the process later',
    async (method) => {
      const { net, registry, sleep, kill, raise } = await start({ offers: false })
      void registry.shutdown({ signals: SIGNALS, after: () => sleep(60_000) })
      void registry[method]()
      await net.run(5_000)
      raise()
      await net.run(54_000)
      expect(kill).not.toHaveBeenCalled()
      await net.settle(registry.internals.stopRequests.finished)
      expect(kill.mock.calls).toEqual([[process.pid, 'SIGHUP']])
    },
  )

  test.each([
    ['close', undefined],
    ['shutdown', () => undefined],
  ] as const)('%s leaves no listener, and raises no signal', async (method, after) => {
    const { net, registry, kill } = await start({ offers: false })
    const counts = () => ['SIGHUP', 'exit'].map((event) => process.listenerCount(event))
    const before = counts()
    void registry.shutdown({ signals: SIGNALS, after })
    expect(await net.settle(registry[method]().then(counts))).toEqual(before)
    await net.settle(registry.internals.stopRequests.finished)
    expect(kill).not.toHaveBeenCalled()
  })

  test.each([
    [3_000, 3_000, 0],
    [60_000, 10_000, 1],
  ])('of %i ms holds each close() that causes it for %i ms', async (ms, atMs, warningCount) => {
    const { registry, sleep, timeOf, warnings } = await start()
    const stopped = registry.shutdown({ signals: SIGNALS, after: () => sleep(ms) })
    expect(await timeOf(Promise.race([registry.close(), registry.close()]))).toBe(atMs)
    expect(warnings).toHaveLength(2 * warningCount)
    await timeOf(stopped)
  })

  test('does not hold a close() during a shutdown, nor one that it calls itself', async () => {
    const [shutDown, closed] = [await start(), await start()]
    const stopped = shutDown.registry.shutdown({ after: () => shutDown.sleep(5_000) })
    expect(await shutDown.timeOf(shutDown.registry.close())).toBe(0)
    await shutDown.timeOf(stopped)
    void closed.registry.shutdown({ signals: SIGNALS, after: () => closed.registry.close() })
    expect(await closed.timeOf(closed.registry.close())).toBe(0)
  })

  describe('of two registries', () => {
    type Afters = (stopBoth: () => Promise<unknown>) => (() => unknown)[]

    async function startTwo(afters: Afters) {
      const started = await start({ offers: false })
      const both = [started.registry, started.other]
      const each = afters(() => Promise.all(both.map((registry) => registry.shutdown({ graceMs: 100 }))))
      const stops = both.map((registry, at) => registry.shutdown({ graceMs: 100, after: each[at] }))
      return { atMs: await started.timeOf(Promise.all(stops)), warnings: started.warnings }
    }

    const once = (action: () => unknown, result?: unknown) => () => (result ??= action())

    test.each<[string, Afters]>([
      ['the same function', (stopBoth) => [stopBoth, stopBoth]],
      ['a function each', (stopBoth) => [() => stopBoth(), () => stopBoth()]],
      ['one function that keeps its promise', (stopBoth) => Array<() => unknown>(2).fill(once(stopBoth))],
    ])('may await both shutdowns, with %s', async (_, afters) => {
      const { atMs, warnings } = await startTwo(afters)
      expect(atMs).toBeLessThan(1_000)
      expect(warnings).toEqual([])
    })

    test('is awaited by the after of the other one, if it does not wait in turn', async () => {
      const { registry, other, sleep, timeOf } = await start({ offers: false })
      void other.shutdown({ graceMs: 100, after: () => sleep(5_000) })
      expect(await timeOf(registry.shutdown({ after: () => other.shutdown() }))).toBeGreaterThanOrEqual(5_000)
    })
  })
})

describe('a participant that is last', () => {
  async function withLast(workMs: number, offers: boolean) {
    const started = await start({ offers })
    const finish = vi.fn(started.now)
    started.registry.internals.lifecycle.drain.add({
      isLast: true,
      finish: () => (finish(), started.sleep(workMs)),
      cut: () => ({ proxied: 2 }),
    })
    return { ...started, finish }
  }

  test('finishes after the others, and has the same deadline', async () => {
    const { registry, sleep, timeOf, finish, warnings } = await withLast(60_000, false)
    expect(await timeOf(registry.shutdown({ until: () => sleep(2_000) }))).toBe(7_000)
    expect(finish.mock.results).toEqual([{ type: 'return', value: 3_000 }])
    expect(warnings).toEqual([expect.stringContaining('cuts 2 requests through the proxy')])
  })

  test('stops accepting at half of graceMs, if the drain takes longer', async () => {
    const { registry, timeOf, finish, warnings } = await withLast(800, true)
    expect(await timeOf(registry.shutdown())).toBe(7_000)
    expect([finish.mock.results, warnings]).toEqual([[{ type: 'return', value: 3_500 }], []])
  })
})

describe('with the defaults, after begins within 9 s', () => {
  const never = new Promise<void>(() => undefined)

  test('although nothing that the stop waits for ever ends', async () => {
    const { registry, own, peer, now, timeOf } = await start()
    const finish = vi.fn(now)
    localNodeOf(own.tracker).closeHooks.add(() => ({ work: never, finish }))
    registry.attach({ close: () => never })
    peer.stall(60_000)
    const after = vi.fn(now)
    expect(await timeOf(registry.shutdown({ until: () => never, after }))).toBe(8_500)
    expect(finish).toHaveReturnedWith(8_000)
    expect(after).toHaveReturnedWith(8_500)
  })

  test('in a process that is blocked most of the time, whose worker is told to stop', async () => {
    const { registry, own, now, sleep, timeOf } = await start()
    const [onAbort, after] = [vi.fn(now), vi.fn(now)]
    registry.stopping.addEventListener('abort', onAbort)
    for (let atMs = 0; atMs < 9_000; atMs += 401) void sleep(atMs).then(() => own.stall(400))
    await timeOf(registry.shutdown({ until: () => never, after }))
    expect(onAbort.mock.results[0]!.value).toBeLessThanOrEqual(2_400)
    expect(after.mock.results[0]!.value).toBeLessThan(9_000)
  })
})

describe('S4: a service that is registered', () => {
  test.each([200, 2_000])('%i ms into a shutdown is draining from its start', async (atMs) => {
    const { net, registry, other, timeOf } = await start()
    const seen: string[] = []
    const check = vi.fn(() => true)
    other.subscribe((event: { instance: Instance; reason?: string }) => {
      if (event.instance.name === 'Late') seen.push(event.reason ?? event.instance.state)
    })
    const stopped = registry.shutdown()
    await net.run(atMs)
    const late = registry.register({ name: 'Late', version: '1.0.0' }, { health: { readiness: check } })
    late.setState('ready')
    expect(late.ready).toBe(false)
    await timeOf(stopped)
    await net.run(1_000)
    expect([seen, check.mock.calls]).toEqual([['draining', 'drained'], []])
  })

  test('by a listener of stopping at close() is refused', async () => {
    const { registry, timeOf } = await start()
    const register = vi.fn(() => expect(() => registry.register(BILLING)).toThrow(/closed/))
    registry.stopping.addEventListener('abort', register)
    await timeOf(registry.close())
    expect(register).toHaveReturned()
  })
})
