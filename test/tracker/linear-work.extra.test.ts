import { getEventListeners } from 'node:events'
import { expect, test, vi } from 'vitest'
import { EntryIndex } from '../../src/core/entry-index.ts'
import { Monitor } from '../../src/index.ts'
import { EventQueue } from '../../src/base/emitter.ts'
import { monitorState } from '../../src/tracker/monitors/monitor.ts'
import { recordKeyEvents, ROOM, withRooms } from '../presence/rooms.ts'

/** Sums the sizes of the collections on which `work` calls a method whose cost can grow with that size. */
function itemsVisited(
  prototype: object,
  methods: PropertyKey[],
  work: () => void,
  counts: (first: unknown) => boolean = () => true,
) {
  const originals = methods.map(
    (method) => [method, prototype[method] as (...values: unknown[]) => unknown] as const,
  )
  let items = 0
  for (const [method, original] of originals) {
    prototype[method] = function (this: { size?: number; length: number }, ...values: unknown[]) {
      if (counts(values[0])) items += this.size ?? this.length
      return original.apply(this, values)
    }
  }
  try {
    work()
  } finally {
    for (const [method, original] of originals) prototype[method] = original
  }
  return items
}

const numbers = (length: number) => Array.from({ length }, (_, at) => at)

test('each event that a listener causes is moved at most once', () => {
  const [events, order] = [new EventQueue(), [] as number[]]
  const moved = itemsVisited(Array.prototype, ['shift', 'splice', 'slice', 'reverse'], () =>
    events.push(() => numbers(1_000).forEach((at) => events.push(() => order.push(at)))),
  )
  expect(order).toEqual(numbers(1_000))
  expect(moved).toBeLessThanOrEqual(1_000)
})

test('an entry leaves without a walk over the others of its key', () => {
  const index = new EntryIndex()
  const entries = numbers(1_000).map((ref) => ({ topic: ROOM, key: 'guest', ref }))
  for (const entry of entries) index.add(entry)
  const visited = itemsVisited(Set.prototype, [Symbol.iterator], () => {
    for (const entry of entries.slice(1)) index.remove(entry)
  })
  expect([visited, index.list(ROOM)]).toEqual([1, [entries[0]]])
})

test('a tab that closes does not list the other tabs of its user', () =>
  withRooms({}, async ({ net, a, here }) => {
    const events = recordKeyEvents(here)
    const getByKey = vi.spyOn(a.tracker, 'getByKey')
    const tabs = numbers(10).map(() => new Monitor())
    for (const tab of tabs) here.track(tab, ROOM, 'guest')
    for (const tab of tabs) {
      tab.close()
      await net.run(1)
    }
    expect(events).toEqual(['online guest', 'offline guest'])
    expect(getByKey).not.toHaveBeenCalled()
  }))

// V8 walks over all earlier deletions of a key when it returns.
test('a name that keeps returning among many others is not deleted from a large map each time', () =>
  withRooms({}, ({ here, a: { registry, tracker } }) => {
    const shared = new Monitor()
    const come = (name: string, tab = new Monitor()) => {
      here.track(shared, ROOM, name)
      here.track(tab, name, 'guest')
      const service = registry.register({ name, version: '1.0.0' })
      registry.lookup(name)
      const ends = [
        here.subscribe(name, vi.fn()),
        tracker.watch(name).subscribe(vi.fn()),
        registry.watch(name).subscribe(vi.fn()),
      ]
      return () => {
        here.untrack(shared, ROOM, name)
        here.untrack(tab, name, 'guest')
        service.unregister()
        for (const end of ends) end()
      }
    }
    here.topicsOf('guest')
    const [leaves, tab] = [numbers(300).map((at) => come(`n${at}`)), new Monitor()]
    const isRestless = (key: unknown) => key === 'restless' || key === monitorState(tab)
    const rejoin = () => numbers(10).forEach(() => come('restless', tab)())
    expect(itemsVisited(Map.prototype, ['delete'], rejoin, isRestless)).toBeLessThan(300)
    for (const leave of leaves) leave()
    return Promise.resolve()
  }))

test('twice as many instances that change and leave between lookups move about twice as many items', async () => {
  const moved: number[] = []
  for (const count of [2_048, 4_096]) {
    await withRooms({}, ({ a: { registry } }) => {
      const services = numbers(count).map(() => registry.register({ name: 'Chat', version: '1.0.0' }))
      const leave = () => {
        for (const service of services) {
          service.update({ weight: 2 })
          service.unregister()
          registry.lookup('Chat')
        }
      }
      moved.push(itemsVisited(Array.prototype, ['splice', 'slice', 'findIndex', 'filter', 'sort'], leave))
      return Promise.resolve()
    })
  }
  expect(moved[1] / moved[0]).toBeLessThan(2.2)
})

test('a large service keeps its order through changes between which nobody reads all of it', () =>
  withRooms({}, ({ a: { registry } }) => {
    const register = (at: number) => ({
      at,
      handle: registry.register({ name: 'Chat', version: `1.${at % 3}.0`, metadata: { at } }),
    })
    const services = numbers(400).map(register)
    for (const at of numbers(900).slice(400)) {
      services.splice((at * 37) % services.length, 1)[0].handle.unregister()
      services[(at * 11) % services.length].handle.update({ weight: at })
      if (at % 4 > 0) services.push(register(at))
      if (at % 10 > 0) continue
      const expected = services.map((each) => each.at).sort((x, y) => (y % 3) - (x % 3))
      // A new requirement reads the whole record. A known one follows its edits.
      for (const requirement of at % 100 === 0 ? ['*', `< ${at}.0.0`] : ['*'])
        expect(registry.lookupAll('Chat', requirement).map(({ metadata }) => metadata['at'])).toEqual(
          expected,
        )
    }
    return Promise.resolve()
  }))

// A signal compares each new listener with all that it has.
test('watches and waiting lookups share one listener of their signal', () =>
  withRooms({}, async ({ a: { registry } }) => {
    const controller = new AbortController()
    const { signal } = controller
    const waiting = numbers(20).map(() => {
      registry.watch('Billing', '*', { signal }).subscribe(() => undefined)
      return registry.waitFor('Billing', '*', { signal }).catch((reason: unknown) => reason)
    })
    expect(getEventListeners(signal, 'abort')).toHaveLength(1)
    controller.abort('enough')
    expect(new Set(await Promise.all(waiting))).toEqual(new Set(['enough']))
  }))
