import { expect, test } from 'vitest'
import {
  allSee,
  DOWN_MS,
  SOON_DOWN,
  stackOf,
  MIXED,
  register,
  wait,
  PERIOD_MS,
  prepare,
  print,
  SLACK_MS,
  start,
  serviceEvents,
  useProcesses,
  type Member,
} from './cluster.ts'
import { runTimeMs } from './run-time.ts'
import type { Setup } from './node.ts'

useProcesses()

/**
 * Starts two nodes, `a` and `c`, that meet only through a third. `sideOf` returns the settings that keep them apart.
 */
async function startChain(
  sideOf: (middle: Member) => Partial<Setup>,
): Promise<Record<'middle' | 'a' | 'c', Member>> {
  const common = { ownTransport: true, ...SOON_DOWN }
  prepare(3)
  const middle = await start({ stack: stackOf(MIXED, 0), name: 'middle', ...common })
  const side = { join: [middle.address], ...sideOf(middle), ...common }
  const [a, c] = await Promise.all([
    start({ stack: stackOf(MIXED, 1), name: 'a', ...side }),
    start({ stack: stackOf(MIXED, 2), name: 'c', ...side }),
  ])
  await register(a, 'of-a')
  await register(c, 'of-c')
  await allSee([a, middle, c], 'of-a', [a])
  await allSee([a, middle, c], 'of-c', [c])
  return { middle, a, c }
}

test('two nodes that never connect see each other through a third', async () => {
  const { middle, a, c } = await startChain(({ id }) => ({ allow: [id] }))

  // No node goes down because a connection is missing.
  await wait(2 * DOWN_MS)
  expect(serviceEvents(a, 'of-c').map(({ kind }) => kind)).toEqual(['service_up'])
  expect(serviceEvents(c, 'of-a').map(({ kind }) => kind)).toEqual(['service_up'])
  expect(await a.child.ask('neighbours')).toEqual([middle.id])
  expect(await c.child.ask('neighbours')).toEqual([middle.id])

  const second = await register(a, 'second-of-a')
  await allSee([c], 'second-of-a', [a])
  await a.child.ask('unregister', second)
  await allSee([c], 'second-of-a', [])

  const at = await c.child.kill()
  const down = await a.child.waitFor('service_down', ({ name }) => name === 'of-c')
  print(`time until a killed node is down behind the middle one (${down.reason ?? ''})`, [down.at - at])
  expect(await runTimeMs(a.child, at, down)).toBeLessThan(DOWN_MS + PERIOD_MS + SLACK_MS)
})

test('a node that advertises a wrong address goes down at most once', async () => {
  const { middle, a, c } = await startChain(() => ({ mesh: { advertise: '127.0.0.1:1' } }))
  await wait(2 * DOWN_MS)
  expect(await a.child.ask('neighbours')).toEqual([middle.id])
  expect(serviceEvents(middle, 'of-a').map(({ kind }) => kind)).toEqual(['service_up'])
  expect(serviceEvents(middle, 'of-c').map(({ kind }) => kind)).toEqual(['service_up'])
  for (const [observer, service] of [
    [a, 'of-c'],
    [c, 'of-a'],
  ] as const) {
    const kinds = serviceEvents(observer, service).map(({ kind }) => kind)
    expect(kinds.length, kinds.join()).toBeLessThanOrEqual(3)
    expect(kinds.at(-1)).toBe('service_up')
  }
})
