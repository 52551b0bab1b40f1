import { setTimeout } from 'node:timers/promises'
import { TOPICS, type Cluster, type Member } from './commands.ts'

export interface Load {
  readonly users: number
  readonly churnSeconds: number
}

export const CHURN_PER_SECOND = 2_000

/** Time for two nodes to meet, and for the work of their start to end. It is two broadcast periods of both systems. */
const SETTLE_MS = 3_000

/** Each result has the values of the owner and of the observer, or a single value. */
export interface Results {
  readonly fillMs: readonly number[]
  readonly churnMs: readonly number[]
  readonly newcomerMs: readonly number[]
  readonly listMs: readonly number[]
  readonly bytes: readonly number[]
}

type Pair = readonly [owner: Member, observer: Member]

/** Does the same work with each system. One process owns all entries, and the others observe them. */
export async function measureAll(cluster: Cluster, { users, churnSeconds }: Load): Promise<Results> {
  const pair = await startPair(cluster)
  const [owner, observer] = pair
  let fillMs: number[] = []
  const bytes = await growth(pair, 'bytes', async () => (fillMs = await fill(pair, users)))
  const listNs = await observer.ask('listNs', users / TOPICS)

  const newest = users + CHURN_PER_SECOND * churnSeconds - 1
  const churnMs = await growth(pair, 'cpuMs', async () => {
    await owner.ask('churn', CHURN_PER_SECOND, churnSeconds)
    await observer.ask('until', users, newest)
  })

  const newcomer = await cluster.start()
  const start = performance.now()
  await newcomer.ask('until', users, newest)
  const newcomerMs = [performance.now() - start]
  return { fillMs, churnMs, newcomerMs, listMs: [listNs / 1e6], bytes: bytes.map((all) => all / users) }
}

async function startPair(cluster: Cluster): Promise<Pair> {
  const pair = [await cluster.start(), await cluster.start()] as const
  await setTimeout(SETTLE_MS)
  return pair
}

/** Returns the CPU time of both until the observer has all users. */
const fill = (pair: Pair, users: number): Promise<number[]> =>
  growth(pair, 'cpuMs', async () => {
    await pair[0].ask('fill', users)
    await pair[1].ask('until', users, users - 1)
  })

async function growth(pair: Pair, value: 'cpuMs' | 'bytes', work: () => Promise<unknown>): Promise<number[]> {
  const read = (): Promise<number[]> => Promise.all(pair.map((member) => member.ask(value)))
  const before = await read()
  await work()
  return (await read()).map((after, index) => after - (before[index] ?? NaN))
}
