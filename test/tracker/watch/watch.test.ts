import { getEventListeners } from 'node:events'
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import type { Entry } from '../../../src/core/frame.ts'
import type { Json } from '../../../src/core/json.ts'
import { createTracker } from '../../../src/node/create.ts'
import { cluster, SeededRandom, simulate } from '../../../src/testing/index.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import type { Tracker } from '../../../src/tracker/tracker.ts'
import type { TopicChange } from '../../../src/tracker/watch/types.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport } from '../../../src/testing/memory/transport.ts'
import { nextUncaught } from '../uncaught.ts'

async function start<Topics = unknown>() {
  const tracker = await createTracker<Topics>({ transport: memoryTransport(new MemoryNetwork()) })
  const monitor = new Monitor()
  onTestFinished(() => {
    monitor.close()
    return tracker.close()
  })
  return { tracker, monitor }
}

/** A change in short: `+` joins, `-` leaves, `~` updates. */
const describeChange = ({ initial, leaves, updates, joins }: TopicChange): string =>
  [
    ...(initial ? ['initial'] : []),
    ...leaves.map(({ key }) => `-${key}`),
    ...updates.map(({ entry, previous }) => `~${entry.key}:${JSON.stringify([previous.meta, entry.meta])}`),
    ...joins.map(({ key }) => `+${key}`),
  ].join(' ')

function record(tracker: Tracker, topic: string): string[] {
  const seen: string[] = []
  tracker.watch(topic).subscribe((change) => seen.push(describeChange(change)))
  return seen
}

async function nextOf(loop: AsyncIterator<TopicChange, undefined>): Promise<string> {
  const { value } = await loop.next()
  return value === undefined ? 'done' : describeChange(value)
}

describe('a listener', () => {
  test('gets the entries, and then each change of its topic only', async () => {
    const { tracker, monitor } = await start()
    tracker.track(monitor, 'room', 'ada', 1)
    const seen = record(tracker, 'room')
    const empty = record(tracker, 'empty')
    tracker.track(monitor, 'room', 'bob', 1)
    await Promise.resolve()
    tracker.track(monitor, 'other', 'eve', 1)
    tracker.update(monitor, 'room', 'ada', 2)
    monitor.close()
    expect(seen).toEqual(['initial +ada +bob', '~ada:[1,2]', '-ada -bob'])
    expect(empty).toEqual(['initial'])
  })

  test('that subscribes within an event sees no change twice', async () => {
    const { tracker, monitor } = await start()
    let seen: string[] = []
    tracker.once('diff', () => {
      tracker.track(monitor, 'room', 'bob', 1)
      seen = record(tracker, 'room')
    })
    tracker.track(monitor, 'room', 'ada', 1)
    await Promise.resolve()
    expect(seen).toEqual(['initial +ada +bob'])
  })

  test('that writes is not called again before it returns', async () => {
    const { tracker, monitor } = await start()
    const steps: string[] = []
    tracker.watch('room').subscribe((change) => {
      if (change.initial) tracker.track(monitor, 'room', 'ada', 1)
      steps.push(describeChange(change))
    })
    await Promise.resolve()
    expect(steps).toEqual(['initial', '+ada'])
  })

  test('that throws does not stop the others', async () => {
    const { tracker, monitor } = await start()
    const error = new Error('of the listener')
    tracker.watch('room').subscribe(({ joins }) => {
      if (joins.length > 0) throw error
    })
    const seen = record(tracker, 'room')
    await Promise.resolve()
    const uncaught = nextUncaught()
    tracker.track(monitor, 'room', 'ada', 1)
    expect(await uncaught).toBe(error)
    expect(seen).toEqual(['initial', '+ada'])
  })

  test('ends by its function and by the signal, and all share one listener of the signal', async () => {
    const { tracker, monitor } = await start()
    const controller = new AbortController()
    const listener = vi.fn<() => void>()
    const watch = tracker.watch('room', { signal: controller.signal })
    watch.subscribe(listener)()
    const stops = Array.from({ length: 20 }, () => watch.subscribe(listener))
    expect(getEventListeners(controller.signal, 'abort')).toHaveLength(1)
    await Promise.resolve()
    stops[0]?.()
    tracker.track(monitor, 'room', 'ada', 1)
    controller.abort()
    watch.subscribe(listener)
    tracker.track(monitor, 'room', 'bob', 1)
    await Promise.resolve()
    expect(listener).toHaveBeenCalledTimes(20 + 19)
    expect(() => tracker.watch('room', { signal: controller.signal })).toThrow('aborted')
  })
})

describe('a loop', () => {
  test('that is slow gets one change, without the entries that came and went', async () => {
    const { tracker, monitor } = await start()
    for (const key of ['stays', 'changes', 'goes']) tracker.track(monitor, 'room', key, 0)
    const loop = tracker.watch('room')[Symbol.asyncIterator]()
    expect(await nextOf(loop)).toBe('initial +stays +changes +goes')
    tracker.track(monitor, 'room', 'new', 0)
    for (let round = 1; round <= 1_000; round++) {
      for (const key of ['changes', 'goes', 'new']) tracker.update(monitor, 'room', key, round)
      tracker.track(monitor, 'room', 'visitor', 0)
      tracker.untrack(monitor, 'room', 'visitor')
    }
    tracker.untrack(monitor, 'room', 'goes')
    expect(await nextOf(loop)).toBe('-goes ~changes:[0,1000] +new')
  })

  test('ends after the last change when the tracker closes', async () => {
    const { tracker, monitor } = await start()
    const loop = tracker.watch('room')[Symbol.asyncIterator]()
    await loop.next()
    const answers = Promise.all([nextOf(loop), nextOf(loop)])
    tracker.track(monitor, 'room', 'ada', 1)
    await tracker.close()
    expect(await answers).toEqual(['+ada', 'done'])
    const late = tracker.watch('room')[Symbol.asyncIterator]()
    expect([await nextOf(late), await nextOf(late)]).toEqual(['initial +ada', 'done'])
  })

  test('throws the reason of its signal, and a return answers a waiting call', async () => {
    const { tracker } = await start()
    const controller = new AbortController()
    const watch = tracker.watch('room', { signal: controller.signal })
    const [aborted, returned] = [watch[Symbol.asyncIterator](), watch[Symbol.asyncIterator]()]
    await Promise.all([aborted.next(), returned.next()])
    const [first, second] = [nextOf(aborted), nextOf(returned)]
    await returned.return?.()
    expect(await second).toBe('done')
    controller.abort(new Error('enough'))
    await expect(first).rejects.toThrow('enough')
    expect(await nextOf(aborted)).toBe('done')
  })
})

/** The state that a reader builds from changes. It refuses a change that does not continue from the one before. */
class Copy {
  readonly entries = new Set<Entry<Json>>()

  apply({ leaves, updates, joins }: TopicChange): void {
    for (const entry of [...leaves, ...updates.map(({ previous }) => previous)])
      expect(this.entries.delete(entry)).toBe(true)
    for (const entry of [...updates.map((update) => update.entry), ...joins]) {
      expect(this.entries.has(entry)).toBe(false)
      this.entries.add(entry)
    }
  }
}

test.each([1, 2])('under writes, splits and crashes, readers and count agree with list: seed %i', (seed) =>
  simulate({ seed, record: [] }, async (net) => {
    const random = new SeededRandom(seed)
    const below = (bound: number): number => Math.floor(random.next() * bound)
    const nodes = await cluster(3, { net })
    const [observer, , last] = nodes
    if (observer === undefined || last === undefined) throw new Error('no nodes')
    const watch = observer.tracker.watch('room')
    const [listener, slow] = [new Copy(), new Copy()]
    watch.subscribe((change) => listener.apply(change))
    const loop = (async () => {
      for await (const change of watch) {
        slow.apply(change)
        await new Promise<void>((resolve) => net.clock.setTimer(resolve, below(60_000)))
      }
    })()
    const users: { tracker: Tracker; monitor: Monitor; key: string }[] = []
    for (let step = 1; step <= 100; step++) {
      const { tracker } = nodes[below(3)] ?? observer
      const joining = { tracker, monitor: new Monitor(), key: `user-${below(8)}` }
      tracker.track(joining.monitor, 'room', joining.key, 0)
      users.push(joining)
      const user = users[below(users.length)] ?? joining
      if (below(2) === 0) user.monitor.close()
      else if (!user.monitor.closed && !user.tracker.closed)
        user.tracker.update(user.monitor, 'room', user.key, step)
      if (step % 50 === 10) net.isolate(last)
      if (step % 50 === 40) net.heal()
      if (step % 50 === 45) {
        last.crash()
        await last.restart()
      }
      await net.run(below(4_000))
      expect(listener.entries).toEqual(new Set(observer.tracker.list('room')))
      expect(observer.tracker.count('room')).toBe(listener.entries.size)
    }
    await net.settle(observer.close())
    await net.settle(loop, 180_000)
    expect(slow.entries).toEqual(listener.entries)
    for (const { monitor } of users) monitor.close()
  }),
)

test('count includes the entries of a large snapshot before they are indexed', () =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const [a, b] = await cluster(2, { net })
    const monitor = new Monitor()
    const counts: unknown[] = []
    b?.tracker.on('diff', () => counts.push(b.tracker.count('room')))
    for (let user = 0; user < 3_000; user++) a?.tracker.track(monitor, 'room', `user-${user}`, 0)
    await net.run(5_000)
    monitor.close()
    await net.run(5_000)
    expect(counts).toEqual([3_000, 0])
  }))

test('a property that is undefined is left out of a meta', async () => {
  const { tracker, monitor } = await start()
  tracker.track(monitor, 'room', 'ada', { avatar: undefined, tabs: [{ id: 1, title: undefined }] })
  expect(tracker.list('room')[0]?.meta).toStrictEqual({ tabs: [{ id: 1 }] })
  tracker.update(monitor, 'room', 'ada', () => ({ avatar: undefined }))
  expect(tracker.list('room')[0]?.meta).toStrictEqual({})
})

test('metas can be typed for each topic', async () => {
  interface User {
    readonly status: 'here' | 'away'
  }
  const { tracker, monitor } = await start<{ [room: `room:${string}`]: User; jobs: number }>()
  tracker.track(monitor, 'room:lobby', 'ada', { status: 'here' })
  // @ts-expect-error The metas of this topic are numbers.
  tracker.track(monitor, 'jobs', 'ada', 'one')
  tracker.update(monitor, 'room:lobby', 'ada', (user) => ({ ...user, status: 'away' as const }))
  expectTypeOf(tracker.list('room:lobby')).toEqualTypeOf<Entry<User>[]>()
  expectTypeOf(tracker.getByKey('other', 'ada')).toEqualTypeOf<Entry<Json>[]>()
  tracker.watch('jobs').subscribe((change) => expectTypeOf(change).toEqualTypeOf<TopicChange<number>>())
  const plain: Tracker = tracker
  expect(plain.list('room:lobby')).toMatchObject([{ meta: { status: 'away' } }])
})
