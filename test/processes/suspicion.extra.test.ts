import { expect, test } from 'vitest'
import {
  allSee,
  cluster,
  stackOf,
  MIXED,
  open,
  prepare,
  print,
  SLACK_MS,
  startProcess,
  useProcesses,
} from './cluster.ts'
import type { Member } from './cluster.ts'
import { until } from './fleet.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { monotonicNow } from './child-protocol.ts'

/** With the default periods, a hung process is suspected within 4 s. */
const NOTICED_MS = 4_000
const DEFAULTS = {
  tracker: { broadcastPeriodMs: 1_500, downPeriodMs: 30_000, syncPeriodMs: 30_000 },
} as const

/** Waits until lookups at every observer return exactly these providers. */
async function allReturn(
  observers: readonly Member[],
  service: string,
  providers: readonly Member[],
  deadlineMs?: number,
): Promise<void> {
  const expected = providers.map(({ id }) => id).sort()
  for (const { child, name } of observers) {
    await until(async () => (await child.ask('returned', service)).join() === expected.join(), {
      what: `${name} is returned ${service} at ${expected.join()}`,
      ...(deadlineMs === undefined ? {} : { deadlineMs }),
    })
  }
}

useProcesses()

test('lookups avoid a stopped provider within 4 s, and return it again when it continues', async () => {
  const members = await cluster(4, MIXED, DEFAULTS)
  const hung = members[3]!
  const observers = members.slice(0, 3)
  const at = hung.child.signal('SIGSTOP')
  await allReturn(observers, 'shared', observers, NOTICED_MS + SLACK_MS)
  print('avoided by all three others after', [monotonicNow() - at])
  // Lookups still return it if no other node has the service.
  await allSee(observers, hung.name, [hung])
  await allReturn(observers, hung.name, [hung])
  hung.child.signal('SIGCONT')
  await allReturn(observers, 'shared', members)
  for (const { child } of members) {
    expect(child.find('node_down')).toBeUndefined()
    const others = child.events.filter(({ kind, node }) => kind === 'node_suspected' && node !== hung.id)
    expect(others).toEqual([])
  }
})

test('if nodes connect with only a few others, all still see a killed node go down within a second', async () => {
  const size = 8
  prepare(size)
  const sparse = { mesh: { fullMeshNodes: 2, largeDegree: 3 }, ...DEFAULTS }
  const setup = (index: number) => ({
    stack: stackOf(MIXED, index),
    name: `n${index}`,
    ownTransport: true,
    ...sparse,
  })
  const seed = await open(startProcess(), setup(0))
  const members = [seed]
  // Start one after the other. Otherwise, each would connect with all others at first.
  for (let index = 1; index < size; index++) {
    members.push(await open(startProcess(), { ...setup(index), join: [seed.address] }))
  }
  for (const { child } of members) await child.ask('register', { name: 'shared', version: '1.0.0' })
  await allSee(members, 'shared', members)
  const victim = members.at(-1)!
  const observers = members.slice(0, -1)
  const neighbours = await Promise.all(observers.map(({ child }) => child.ask('neighbours')))
  const unconnected = neighbours.filter((each) => !each?.includes(victim.id)).length
  expect(unconnected).toBeGreaterThan(0)
  const elapsedMs = startStopwatch()
  const at = await victim.child.kill()
  const times: number[] = []
  for (const { child } of observers) {
    const down = await child.waitFor('node_down', ({ node }) => node === victim.id)
    expect(down.reason).toBe('refused')
    times.push(down.at - at)
  }
  print(`down on ${observers.length} nodes, ${unconnected} of them not connected with it, after`, times)
  expect(elapsedMs()).toBeLessThan(1_000 + SLACK_MS)
})
