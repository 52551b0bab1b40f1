import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { FaultCluster, Member } from './fault-cluster.ts'
import type { Samples } from './samples.ts'

/**
 * Measures providers that are killed or closed, and then start again. The benchmark `peers` times the kill itself. A killed provider keeps its identity, a closed
 * one gets a new one. Each round uses new identities, because a node that goes down six times would be `flapping`.
 *
 * @param folder - for the identity files
 */
export async function crashes(
  cluster: FaultCluster,
  samples: Samples,
  { folder, rounds }: { readonly folder: string; readonly rounds: number },
): Promise<void> {
  await cluster.start()
  for (let round = 0; round < rounds; round++) {
    const identityFile = join(folder, randomUUID())
    const killed = await cluster.startProvider(await cluster.spawnProvider(), { identityFile })
    const next = await cluster.spawnProvider()
    await cluster.settle(killed)
    await killed.child.kill()
    await cluster.untilReturned([cluster.stableProvider])
    await cluster.untilDown(killed, 'refused')
    cluster.checkOthers([killed], 1)
    await restart(cluster, samples, 'restarted', killed, () =>
      cluster.startProvider(next, { identityFile, listen: killed.address }),
    )

    const closed = await cluster.startProvider(await cluster.spawnProvider())
    const other = await cluster.spawnProvider()
    await cluster.settle(closed)
    const closedAt = closed.child.signal('SIGTERM')
    samples.add('closed', closedAt, await cluster.untilReturned([cluster.stableProvider]))
    await cluster.untilDown(closed, 'left')
    await closed.child.ended
    cluster.checkOthers([closed], 1)
    await restart(cluster, samples, 'renewed', closed, () =>
      cluster.startProvider(other, { listen: closed.address }),
    )
  }
  await cluster.stop()
}

/** Starts a provider again, measures until lookups return it, and stops it. */
async function restart(
  cluster: FaultCluster,
  samples: Samples,
  row: 'restarted' | 'renewed',
  before: Member,
  start: () => Promise<Member>,
): Promise<void> {
  cluster.clearEvents()
  const after = await start()
  samples.add(row, after.listeningAt, await cluster.untilReturned([cluster.stableProvider, after]))
  cluster.checkOthers([before], 1)
  if ((after.id === before.id) !== (row === 'restarted'))
    throw new Error(`${row}: unexpected node id ${after.id} after ${before.id}`)
  await cluster.stopProvider(after)
}
