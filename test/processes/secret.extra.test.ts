import { expect, test } from 'vitest'
import { allSee, cluster, start, useProcesses, wait } from './cluster.ts'
import { until } from './fleet.ts'

useProcesses()

const [OLD, NEW] = ['the old secret of the cluster', 'the new secret of the cluster']

test('five processes change their secret in three steps, and no lookup fails', async () => {
  const members = await cluster(5, ['default'], { secret: OLD })
  for (const { child } of members) await child.ask('startLookups', 'n0')
  for (const secrets of [[OLD, NEW], [NEW, OLD], [NEW]]) {
    for (const { child } of members) {
      await child.ask('changeSecret', secrets)
      await wait(100)
    }
    // After each step, a new node joins with the secret that is used now.
    const secret = secrets[0]!
    const newcomer = await start({ name: 'new', stack: 'default', secret, join: [members[1]!.address] })
    await allSee([newcomer], 'shared', members)
    await newcomer.child.ask('close')
  }
  for (const { child } of members) {
    await until(async () => (await child.ask('lookups')).all > 100, { what: 'some lookups' })
    expect((await child.ask('lookups')).failed).toBe(0)
  }
})
