import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { allSee, cluster, register, start, useProcesses } from './cluster.ts'
import { until } from './fleet.ts'

useProcesses()

test.runIf(process.platform === 'linux')(
  'a process at its limit of open files keeps its services, and connects to a new node once files are free again',
  async () => {
    const members = await cluster(2, ['default'])
    const [full, other] = members as [(typeof members)[0], (typeof members)[0]]
    execFileSync('prlimit', ['--pid', String(full.child.pid), '--nofile=256:4096'])
    await full.child.ask('takeFiles')

    const join = [full.address, other.address]
    const newcomer = await start({ name: 'newcomer', stack: 'default', ownTransport: true, join })
    await register(full, 'late')
    await allSee([other, newcomer], 'late', [full])
    expect(await full.child.ask('neighbours')).toEqual([other.id])
    expect(await full.child.ask('closed')).toBe(false)

    await full.child.ask('freeFiles')
    await until(async () => (await full.child.ask('neighbours'))?.length === 2, { what: 'it connects' })
  },
)
