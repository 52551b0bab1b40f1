import { expect, test, vi } from 'vitest'
import type { Snapshot, WatchOptions } from '../../../src/registry/api/watches.ts'
import type { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import type { Timer } from '../../../src/base/time/clock.ts'
import { entry } from '../test-registry.ts'
import { settle, WatchedRegistry } from './watched-registry.ts'

const KEEP: WatchOptions = { stale: 'keep-last', maxStaleMs: 1_000 }

const [A, B] = [
  entry('s', { version: '1.0.0' }, { node: 'n1' }),
  entry('s', { version: '1.0.0' }, { node: 'n2' }),
]

/** The pending timers of a clock. */
function openTimers(clock: VirtualClock): ReadonlySet<Timer> {
  const open = new Set<Timer>()
  const setTimer = clock.setTimer.bind(clock)
  vi.spyOn(clock, 'setTimer').mockImplementation((callback, ms) => {
    const inner = setTimer(() => {
      open.delete(timer)
      callback()
    }, ms)
    const timer: Timer = {
      cancel: () => {
        open.delete(timer)
        inner.cancel()
      },
    }
    open.add(timer)
    return timer
  })
  return open
}

const printed = ({ instances, stale }: Snapshot): string =>
  `${instances.map(({ node }) => node).join(' ')}${stale ? ' stale' : ''}`

function watched(options: WatchOptions) {
  const world = new WatchedRegistry()
  const timers = openTimers(world.registry.clock)
  const shown: string[] = []
  world.apply({ node: 'n1', joins: [A] })
  world.apply({ node: 'n2', joins: [B] })
  const stop = world.watch('s', undefined, options).subscribe((snapshot) => shown.push(printed(snapshot)))
  return { world, timers, shown, stop }
}

const hide = (world: WatchedRegistry, gone: typeof A): void =>
  world.apply({ node: gone.node, leaves: [gone], reason: 'silent' })

test('a stale instance leaves the list after exactly maxStaleMs, and the reader gets a snapshot', async () => {
  const { world, timers, shown } = watched(KEEP)
  await settle()
  hide(world, A)
  await settle()
  await world.registry.clock.advance(400)
  hide(world, B)
  await settle()
  expect(shown).toEqual(['n1 n2', 'n2', 'n1 n2 stale'])
  expect(timers.size).toBe(1)
  await world.registry.clock.advance(599)
  expect(shown).toHaveLength(3)
  await world.registry.clock.advance(1)
  await settle()
  expect(shown.slice(3)).toEqual(['n2 stale'])
  await world.registry.clock.advance(399)
  expect(shown).toHaveLength(4)
  await world.registry.clock.advance(1)
  await settle()
  expect(shown.slice(4)).toEqual([''])
  expect(timers.size).toBe(0)
})

test('the reader gets a snapshot when a stale list becomes fresh, but not when other services change', async () => {
  const { world, shown } = watched(KEEP)
  await settle()
  world.apply({ node: 'n1', leaves: [A] })
  hide(world, B)
  await settle()
  world.apply({ node: 'n3', joins: [entry('t', { version: '1.0.0' }, { node: 'n3' })] })
  world.apply({ node: 'n3', leaves: [entry('t', { version: '1.0.0' }, { node: 'n3' })], reason: 'silent' })
  world.watches.observe([{ kind: 'restored', reason: 'isolated', since: 0 }])
  await settle()
  world.apply({ node: 'n2', joins: [B] })
  await settle()
  expect(shown).toEqual(['n1 n2', 'n2 stale', 'n2'])
})

test('proof that a node is dead removes its stale instance and the timer at once', async () => {
  const { world, timers, shown } = watched(KEEP)
  hide(world, A)
  hide(world, B)
  await settle()
  expect(timers.size).toBe(1)
  world.watches.observe(world.registry.index.forgetSilent('n1'))
  await settle()
  world.watches.observe(world.registry.index.forgetSilent('n2'))
  await settle()
  expect(shown).toEqual(['n1 n2 stale', 'n2 stale', ''])
  expect(timers.size).toBe(0)
})

test('a watch that starts with stale instances sees them expire, and no timer outlives its reader', async () => {
  const { world, timers, stop } = watched(KEEP)
  hide(world, A)
  hide(world, B)
  await settle()
  stop()
  expect(timers.size).toBe(0)
  const late: string[] = []
  const end = world.watch('s', undefined, KEEP).subscribe((snapshot) => late.push(printed(snapshot)))
  await settle()
  expect([late, timers.size]).toEqual([['n1 n2 stale'], 1])
  const loop = world.watch('s', undefined, KEEP)[Symbol.asyncIterator]()
  await loop.next()
  void loop.next()
  end()
  expect(timers.size).toBe(1)
  await loop.return?.()
  expect([timers.size, world.watches.size]).toEqual([0, 0])
  world.watch('s', undefined, KEEP).subscribe((snapshot) => late.push(printed(snapshot)))
  await settle()
  world.watches.close()
  expect([timers.size, world.watches.size]).toEqual([0, 0])
})

test('a watch without keep-last gets an empty list, sets no timer, and does not affect other watches', async () => {
  const { world, timers, shown } = watched({})
  hide(world, A)
  hide(world, B)
  await settle()
  expect([shown, timers.size]).toEqual([[''], 0])
  const kept = world.watch('s', undefined, KEEP)
  const longer = world.watch('s', undefined, { ...KEEP, maxStaleMs: 5_000 })
  kept.subscribe(() => undefined)
  longer.subscribe(() => undefined)
  await settle()
  await world.registry.clock.advance(1_000)
  expect([kept.stale, longer.stale]).toEqual([false, true])
})

test('a resumed watch gets a snapshot when stale instances have expired in between', async () => {
  const { world } = watched({})
  hide(world, A)
  hide(world, B)
  const loop = world.watch('s', undefined, KEEP)[Symbol.asyncIterator]()
  const { value: first } = await loop.next()
  expect(printed(first!)).toBe('n1 n2 stale')
  await loop.return?.()
  await world.registry.clock.advance(1_000)
  const resumed = world.watch('s', undefined, { ...KEEP, since: first! })[Symbol.asyncIterator]()
  const { value: second } = await resumed.next()
  expect([printed(second!), second?.reset, second?.revision]).toEqual(['', false, first?.revision])
  await resumed.return?.()
})

test('a reader with stale instances is not woken again and again while their time stands still', async () => {
  const { world, timers, shown } = watched(KEEP)
  hide(world, A)
  hide(world, B)
  await settle()
  await world.registry.clock.advance(999)
  // As during a freeze.
  const frozenAt = world.registry.clock.now()
  vi.spyOn(world.registry.index.nodes, 'now', 'get').mockReturnValue(frozenAt)
  const setTimer = vi.spyOn(world.registry.clock, 'setTimer')
  setTimer.mockClear()
  await world.registry.clock.advance(1_000)
  await settle()
  expect(setTimer.mock.calls.length).toBeLessThan(3)
  expect(timers.size).toBe(0)
  expect(shown).toEqual(['n1 n2 stale'])
})
