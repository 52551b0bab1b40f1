import { getEventListeners } from 'node:events'
import { expect, test, vi } from 'vitest'
import { EntryIndex } from '../../src/core/entry-index.ts'
import { Queue } from '../../src/base/queue.ts'
import { Monitor } from '../../src/index.ts'
import { EventQueue } from '../../src/base/emitter.ts'
import { recordKeyEvents, ROOM, withRooms } from '../presence/rooms.ts'

/** Sums the sizes of the collections on which `work` calls a method whose cost can grow with that size. */
function itemsVisited(prototype: object, methods: PropertyKey[], work: () => void) {
  const originals = methods.map(
    (method) => [method, prototype[method] as (...values: unknown[]) => unknown] as const,
  )
  let items = 0
  for (const [method, original] of originals) {
    prototype[method] = function (this: { size?: number; length: number }, ...values: unknown[]) {
      items += this.size ?? this.length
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

test('a queue keeps its order while it grows and shrinks', () => {
  const [queue, model] = [new Queue(), [] as number[]]
  for (const at of numbers(200)) {
    if (at % 5 < (at < 80 ? 3 : 1)) for (const each of [queue, model]) each.push(at)
    else expect(queue.shift()).toBe(model.shift())
    expect([queue.first, queue.length]).toEqual([model[0], model.length])
  }
})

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
