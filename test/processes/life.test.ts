import { beforeAll, describe, expect, test } from 'vitest'
import { allSee, cluster, STACKS, print, useProcesses, type Member } from './cluster.ts'
import { monotonicNow } from './child-protocol.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { onUnix } from '../support/systems.ts'

/** The documentation promises 100 ms, which the benchmarks measure. A node that is only silent goes down after 30 s. */
const GONE_MS = 5_000

/** Checks that every observer soon sees one down event with this reason, and no longer finds the services. */
async function expectGone(
  gone: Member,
  observers: readonly Member[],
  { at, reason }: { readonly at: number; readonly reason: string },
): Promise<void> {
  const times: number[] = []
  const elapsedMs = startStopwatch()
  for (const { child } of observers) {
    const down = await child.waitFor('service_down', ({ name }) => name === gone.name)
    expect(down.reason).toBe(reason)
    times.push(down.at - at)
  }
  expect(elapsedMs()).toBeLessThan(GONE_MS)
  await allSee(observers, gone.name, [])
  await allSee(observers, 'shared', observers)
  for (const { child } of observers) {
    const downs = child.events.filter(({ kind, node }) => kind === 'node_down' && node === gone.id)
    expect(downs.map((down) => down.reason)).toEqual([reason])
  }
  print(`${gone.name} gone from ${observers.length} others (${reason}) after`, times)
}

describe.each(STACKS)('$title', ({ stacks }) => {
  useProcesses('all')

  // Each test ends one of the nodes, so the order of the tests matters.
  let members: Member[] = []
  beforeAll(async () => {
    members = await cluster(5, stacks)
  })

  const next = (): { gone: Member; observers: Member[] } => {
    const gone = members.at(-1)!
    members = members.slice(0, -1)
    return { gone, observers: members }
  }

  test('five nodes that join through one seed all see each other, and none goes down', async () => {
    const ids = members.map(({ id }) => id).sort()
    expect(new Set(ids).size).toBe(5)
    for (const { child } of members) {
      const nodes = await child.ask('nodes')
      expect(nodes.map(({ id }) => id).sort()).toEqual(ids)
      expect(nodes.every(({ status }) => status === 'up')).toBe(true)
      expect(child.find('node_down')).toBeUndefined()
      expect(child.events.filter(({ kind }) => kind === 'node_up')).toHaveLength(4)
    }
  })

  onUnix('signals')('a process that closes on SIGTERM is gone at once, and ends by itself', async () => {
    const { gone, observers } = next()
    await gone.child.ask('closeOnTerm')
    const at = gone.child.signal('SIGTERM')
    await expectGone(gone, observers, { at, reason: 'left' })
    expect(await gone.child.ended).toMatchObject({ code: 0, signal: null })
  })

  test('a killed process is gone at once', async () => {
    const { gone, observers } = next()
    const at = await gone.child.kill()
    await expectGone(gone, observers, { at, reason: 'refused' })
  })

  test('a process with an uncaught exception is gone at once', async () => {
    const { gone, observers } = next()
    const at = monotonicNow()
    await gone.child.ask('crash')
    await expectGone(gone, observers, { at, reason: 'refused' })
    expect((await gone.child.ended).code).toBe(1)
  })

  test('a process that calls process.exit is gone at once', async () => {
    const { gone, observers } = next()
    const at = monotonicNow()
    await gone.child.ask('exit')
    await expectGone(gone, observers, { at, reason: 'refused' })
  })
})
