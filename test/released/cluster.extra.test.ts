import { expect } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { freePort } from '../support/free-port.ts'
import { startNode, type NodeProcess } from './nodes.ts'
import { testWithRelease } from './release.ts'

const secret = 'a secret that both versions share'

async function allFind(nodes: readonly NodeProcess[], names: readonly string[]): Promise<void> {
  for (const node of nodes) await expect.poll(() => node.ask('found')).toEqual(names)
}

async function allReport(nodes: readonly NodeProcess[], event: string): Promise<void> {
  for (const node of nodes) await expect.poll(() => node.ask('events')).toContain(event)
}

for (const actor of ['released', 'present'] as const) {
  testWithRelease(
    `both versions see the services, lever, drain and death of a ${actor} node`,
    async (released) => {
      const projects = { released, present: await projectWithPackage() }
      const old = await startNode(projects.released, { secret })
      const young = await startNode(projects.present, { secret, join: old.addresses })
      const acting = await startNode(projects[actor], { secret, join: young.addresses })
      const all = [old, young, acting]
      await old.ask('register', 'Old')
      await young.ask('register', 'Young')
      await acting.ask('register', 'Drained')
      await acting.ask('register', 'Killed')
      await allFind(all, ['Drained', 'Killed', 'Old', 'Young'])
      await expect.poll(() => acting.ask('examine')).toEqual([])

      for (const node of all) await node.ask('administer', [acting.id])
      const lever = await acting.ask('pull', 'Old')
      await allFind(all, ['Drained', 'Killed', 'Young'])
      await acting.ask('release', lever)
      await allFind(all, ['Drained', 'Killed', 'Old', 'Young'])

      await acting.ask('drain', 'Drained')
      await allReport(all, 'Drained draining')
      await allReport(all, 'Drained drained')

      acting.kill()
      await allReport([old, young], 'Killed refused')
      await allFind([old, young], ['Old', 'Young'])
      for (const node of [old, young]) expect(String(await node.ask('events'))).not.toContain('ROLLCALL_')
    },
  )
}

testWithRelease(
  'a released node returns on a present one that can neither dial nor ping it',
  async (released) => {
    const present = await projectWithPackage()
    const chain: NodeProcess[] = []
    let join: string[] = []
    for (const project of [present, present, present, released]) {
      const [listen, advertise] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
      chain.push(await startNode(project, { profile: 'lan', maxBackoffMs: 500, listen, advertise, join }))
      join = [listen]
    }
    const far = chain.at(-1)!
    await far.ask('register', 'Far')
    await allFind(chain, ['Far'])
    far.signal('SIGSTOP')
    await allFind(chain.slice(0, -1), [])
    far.signal('SIGCONT')
    await allFind(chain, ['Far'])
  },
)
