import { setTimeout } from 'node:timers/promises'
import { Host } from '../../test/hosts/host.ts'
import { Lab, whyNot } from '../../test/hosts/lab.ts'
import { until } from '../../test/processes/fleet.ts'
import { newFleet, untilConnected, type Worker } from './nodes.ts'
import type { Row } from './report.ts'

const DEADLINE_MS = 120_000
/** Time for the connections that nodes open at leisure. */
const SETTLE_MS = 15_000

/** Cuts a cluster of hosts into halves. Measures how soon they notice it and its end, and the connections that remain. */
export async function split(nodes: number): Promise<Row[]> {
  const what = `${nodes} hosts cut into halves → each sees only itself`
  const reason = whyNot()
  if (reason !== undefined) return [{ what, figure: `skipped: ${reason}` }]
  const [lab, fleet] = await Promise.all([Lab.open(nodes), newFleet()])
  const numbers = Array.from({ length: nodes }, (_, index) => index + 1)
  const workers: Worker[] = []
  for (const number of numbers) {
    const { name, address: listen } = new Host(number)
    const child = fleet.spawn({ through: lab.on(number) })
    const join = workers.slice(0, 1).map(({ address }) => address)
    workers.push({ name, child, ...(await child.ask('open', { line: 2, name, listen, join }, 'none')) })
  }
  await untilConnected(workers)
  const before = await settledConnections(workers)
  const [ones, others] = [numbers.slice(0, nodes / 2), numbers.slice(nodes / 2)]
  await lab.cut(ones, others)
  await lab.cut(others, ones)
  const apart = await secondsUntilUp(workers, nodes / 2)
  await lab.heal()
  const healed = await secondsUntilUp(workers, nodes)
  const after = await settledConnections(workers)
  await fleet.end()
  await lab.close()
  return [
    { what, figure: apart },
    { what: '… healed → all see all', figure: healed },
    { what: '… connections of a node, before and after', figure: `${before} and ${after}` },
  ]
}

/** Waits until each node sees so many nodes up, itself included. */
async function secondsUntilUp(workers: readonly Worker[], count: number): Promise<string> {
  const startedAt = performance.now()
  for (const { child, name } of workers) {
    const seesThem = async (): Promise<boolean> => (await child.ask('othersUp')) === count - 1
    await until(seesThem, { what: `${name} sees ${count} nodes`, deadlineMs: DEADLINE_MS })
  }
  return `${((performance.now() - startedAt) / 1_000).toFixed(1)} s`
}

/** Returns the mean number of neighbours. */
async function settledConnections(workers: readonly Worker[]): Promise<string> {
  await setTimeout(SETTLE_MS)
  const counts = await Promise.all(workers.map(({ child }) => child.ask('neighbours')))
  return (counts.reduce((sum, each) => sum + each, 0) / workers.length).toFixed(1)
}
