import { setTimeout } from 'node:timers/promises'
import type { SeededRandom } from '../../src/testing/index.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import type { Operations } from './operations.ts'
import { since, type SoakCluster } from './soak-cluster.ts'

/** How often a resident makes each kind of call in a round. */
const TIMES = 5
const CLOSE_MS = 20_000
const POLL_MS = 200

/**
 * The residents call a service of a random member, and read, cancel, drop or abort the bodies. Returns the number of
 * calls. Throws if a connection stays open. The leak check finds what stays in memory.
 */
export async function callRound(
  cluster: SoakCluster,
  operations: Operations,
  random: SeededRandom,
): Promise<number> {
  const { member, life: server } = random.pick(cluster.running)
  const callers = cluster.residents.flatMap(({ life }) => life?.child ?? [])
  operations.note('round of calls', member.name)
  await server.child.ask('offer')
  const counts = await Promise.all(callers.map((caller) => caller.ask('call', TIMES)))
  const startedAt = monotonicNow()
  for (let open; (open = await server.child.ask('openResponses')) > 0;) {
    if (since(startedAt) > CLOSE_MS)
      throw new Error(`calls: ${member.name} still sends ${open} bodies that nobody can read`)
    // An unread body gives up its connection when it is garbage collected.
    for (const caller of callers) await caller.ask('collect')
    await setTimeout(POLL_MS)
  }
  await server.child.ask('withdraw')
  return counts.reduce((sum, each) => sum + each, 0)
}
