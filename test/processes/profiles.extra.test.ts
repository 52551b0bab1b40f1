import { expect, test } from 'vitest'
import { PROFILES } from '../../src/node/profiles.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { wait, prepare, print, SLACK_MS, startProcess, useProcesses } from './cluster.ts'
import type { ChildCommands } from './child.ts'
import { until, type Child } from './fleet.ts'

useProcesses()

const ROUNDS = 6

type Node = Child<ChildCommands>

test('with the profile local, a stopped process goes down within a second, and no other process goes down', async () => {
  prepare(4)
  const setup = { stack: 'default', profile: 'local', mesh: { cluster: CLUSTER } } as const
  const seed = startProcess()
  const { id, addresses } = await seed.ask('open', { ...setup, name: 'n0' })
  const others = await Promise.all(
    ['n1', 'n2', 'n3'].map(async (name) => {
      const child = startProcess()
      return { child, id: (await child.ask('open', { ...setup, name, join: addresses })).id }
    }),
  )
  const nodes = [{ child: seed, id }, ...others]
  for (const { child } of nodes) {
    for (const other of nodes) {
      if (other.child !== child) await child.waitFor('node_up', ({ node }) => node === other.id)
    }
    // Until then the nodes are busy with handshakes, and their beats may travel through the victim.
    await until(async () => (await child.ask('diagnostics')).nodes.every(({ neighbour }) => neighbour), {
      what: 'the node is connected to all others',
    })
  }
  const victim = nodes.pop()!
  const observers = nodes.map(({ child }) => child)
  const { downPeriodMs, broadcastPeriodMs, probePeriodMs } = PROFILES.local
  const times: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const marks = observers.map(({ events }) => events.length)
    const waited = await waitedForCpu([...observers, victim.child])
    // The victim is probed again. Then each round stops it at another point of the period.
    await wait(probePeriodMs + Math.random() * downPeriodMs)
    // It may have waited for a CPU for so long that it looked dead.
    for (const child of observers) {
      const isUp = async () =>
        (await child.ask('nodes')).some((node) => node.id === victim.id && node.status === 'up')
      await until(isUp, { what: 'the victim is up' })
    }
    const victimWaited = await waitedForCpu([victim.child])
    const since = observers.map(({ events }) => events.length)
    const waitedBefore = await waitedForCpu(observers)
    const stoppedAt = victim.child.signal('SIGSTOP')
    const downs = await Promise.all(
      observers.map((child, index) =>
        child.waitFor('node_down', ({ node }) => node === victim.id, { since: since[index]! }),
      ),
    )
    const waitedAfter = await waitedForCpu(observers)
    victim.child.signal('SIGCONT')
    for (const [index, down] of downs.entries()) {
      expect(down.reason).toBe('silent')
      times.push(down.at - stoppedAt - (waitedAfter[index]! - waitedBefore[index]!))
    }
    for (const [index, child] of observers.entries()) {
      await child.waitFor('node_up', ({ node }) => node === victim.id, { since: since[index]! })
    }
    const wrong = observers
      .flatMap(({ events }, index) => events.slice(marks[index]))
      .filter(({ kind, node, at }) => kind === 'node_down' && (node !== victim.id || at < stoppedAt))
    // With such a short period, a process that has no CPU for half of it can look dead.
    const waits = [...(await waitedForCpu(observers)), ...victimWaited].map((ms, each) => ms - waited[each]!)
    if (Math.max(...waits) <= downPeriodMs / 2) expect(wrong).toEqual([])
  }
  print('time from the stop until others see the node down, without waiting for a CPU', times)
  expect(Math.max(...times)).toBeLessThan(downPeriodMs + broadcastPeriodMs + SLACK_MS)
  // The documentation promises one second on an idle machine. On a busy one, half of the times must be below it.
  expect(times.sort((a, b) => a - b)[Math.floor(times.length / 2)]).toBeLessThan(1_000)
})

const waitedForCpu = (nodes: readonly Node[]): Promise<number[]> =>
  Promise.all(nodes.map((child) => child.ask('waitedForCpuMs')))
