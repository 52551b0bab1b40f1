import { expect, test } from 'vitest'
import {
  allSee,
  cluster,
  DOWN_MS,
  MIXED,
  wait,
  PERIOD_MS,
  print,
  SLACK_MS,
  SOON_DOWN,
  serviceEvents,
  useProcesses,
} from './cluster.ts'
import { monotonicNow } from './child-protocol.ts'
import { runTimeMs } from './run-time.ts'
import { until } from './fleet.ts'

useProcesses()

const STOP_MS = DOWN_MS + 1_000
/** A node closes a connection after six unanswered probes. With these, it does so before the down period is over. */
const SOON_CLOSED = { tracker: { ...SOON_DOWN.tracker, probePeriodMs: 500, probeTimeoutMs: 500 } } as const

test('stopped processes go down in time and come up again, and see no other node go down', async () => {
  // The second observer closes its connections with the stopped processes. Those of the first one stay open, unless the
  // machine is busy. The stopped processes have different versions of libp2p.
  const members = await cluster(4, MIXED, (index) => (index === 1 ? SOON_CLOSED : SOON_DOWN))
  const observers = members.slice(0, 2)
  const stopped = members.slice(2)
  const marks = observers.map(({ child }) => child.events.length)
  const stoppedAt = stopped.map(({ child }) => child.signal('SIGSTOP'))
  const downs: number[] = []
  for (const [index, { id, name }] of stopped.entries()) {
    for (const { child } of observers) {
      const down = await child.waitFor('service_down', ({ node }) => node === id)
      expect(down.reason).toBe('silent')
      const downMs = down.at - stoppedAt[index]!
      expect(await runTimeMs(child, stoppedAt[index]!, down)).toBeLessThan(DOWN_MS + PERIOD_MS + SLACK_MS)
      downs.push(downMs)
    }
    await allSee(observers, name, [])
  }
  print('down after', downs)

  await wait(Math.max(0, stoppedAt[0]! + STOP_MS - monotonicNow()))
  await until(async () => (await observers[1]!.child.ask('neighbours'))?.length === 1, {
    what: 'the second observer has closed its connections with the stopped processes',
  })
  const continuedAt = stopped.map(({ child }) => child.signal('SIGCONT'))
  await allSee(members, 'shared', members)
  // Leaves time for wrong decisions that are based on missed messages.
  await wait(DOWN_MS + 2 * PERIOD_MS)
  const ups: number[] = []
  for (const [index, { id, name, child, incarnation }] of stopped.entries()) {
    expect(child.events.filter(({ kind }) => kind === 'node_down')).toEqual([])
    for (const [at, observer] of observers.entries()) {
      const kinds = serviceEvents(observer, name, marks[at])
      expect(kinds.map(({ kind }) => kind)).toEqual(['service_down', 'service_up'])
      ups.push((kinds[1]?.at ?? Infinity) - continuedAt[index]!)
      const up = observer.child.find('node_up', ({ node }) => node === id, marks[at])
      expect(up?.incarnation).toBe(incarnation)
    }
  }
  print('up again after', ups)
  await allSee(members, 'shared', members)
})
