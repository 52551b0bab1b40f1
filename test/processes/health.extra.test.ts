import { expect, test } from 'vitest'
import { allSee, cluster, STACKS, wait, SLACK_MS, useProcesses } from './cluster.ts'
import { until } from './fleet.ts'

useProcesses()

const [{ stacks }] = STACKS
const SERVICE = { name: 'probed', version: '1.0.0' } as const

test('a new instance is starting and not returned until its readiness probe has succeeded', async () => {
  const [owner, observer] = await cluster(2, stacks)
  await owner!.child.ask('registerProbed', SERVICE, false)
  await observer!.child.waitFor('service_up', ({ name }) => name === SERVICE.name)
  await wait(500)
  expect(await observer!.child.ask('lookup', SERVICE.name)).toMatchObject({ ok: false, error: 'noinstance' })
  await owner!.child.ask('heal')
  await until(async () => (await observer!.child.ask('lookup', SERVICE.name)).ok, { what: 'it is returned' })
  const changes = observer!.child.events.filter(({ kind }) => kind === 'service_changed')
  expect(changes.map(({ reason }) => reason)).toEqual(['ready'])
})

test('lookups avoid a hung provider, but its instance does not turn unready because of the pause', async () => {
  const [owner, other, observer] = await cluster(3, stacks, {
    tracker: { downPeriodMs: 30_000, probePeriodMs: 300, probeTimeoutMs: 300 },
  })
  for (const each of [owner!, other!]) await each.child.ask('registerProbed', SERVICE, true)
  await allSee([observer!], SERVICE.name, [owner!, other!])
  owner!.child.signal('SIGSTOP')
  const isAvoided = async () => (await observer!.child.ask('returned', SERVICE.name)).join() === other!.id
  await until(isAvoided, { what: 'only the other is returned', deadlineMs: 3 * 600 + 2 * SLACK_MS })
  owner!.child.signal('SIGCONT')
  await until(async () => (await observer!.child.ask('returned', SERVICE.name)).length === 2, {
    what: 'both are returned',
  })
  await wait(1_000)
  const changes = observer!.child.events.filter(({ kind }) => kind === 'service_changed')
  expect(changes.filter(({ reason }) => reason !== 'ready')).toEqual([])
})

test('no events follow a leave, even if the node registered 500 services just before', async () => {
  const [owner, observer] = await cluster(2, stacks)
  await owner!.child.ask('burst', 500)
  const left = await observer!.child.waitFor('node_down', ({ node }) => node === owner!.id)
  expect(left.reason).toBe('left')
  await wait(1_000)
  const { events } = observer!.child
  const after = events.slice(events.indexOf(left) + 1).filter(({ node }) => node === owner!.id)
  expect(after.map(({ kind }) => kind).filter((kind) => kind !== 'node_purged')).toEqual([])
  const times = (kind: string) => events.filter(({ kind: each, node }) => each === kind && node === owner!.id)
  expect(times('service_down')).toHaveLength(times('service_up').length)
  expect(await observer!.child.ask('providersOf', 'burst-0')).toEqual([])
})
