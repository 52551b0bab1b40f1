import { expect, test } from 'vitest'
import { crash, createV2, until } from '../harness.ts'
import { portOf, startRegistry, untilOneCluster } from './started-registries.ts'

test('a crashed node causes no warning about dials, and is no longer dialled when another has its address', async () => {
  const warnings: string[] = []
  const observer = await startRegistry({}, warnings)
  const { transport, node } = await createV2({ join: observer.addresses })
  const victim = await startRegistry({ transport })
  await untilOneCluster([observer, victim])
  const listen = `127.0.0.1:${portOf(victim)}`
  const failures = () => observer.diagnostics().dials.find(({ where }) => where === transport.id)?.failures

  await crash(node)
  await until('the observer has dialled it twice', () => (failures() ?? 0) >= 2)
  const next = await startRegistry({ listen, join: observer.addresses })
  await untilOneCluster([observer, next])
  await until('the observer has given it up', () => failures() === undefined)
  // The crash may cut a sync short, which has a warning of its own.
  expect(warnings.filter((line) => line.includes('cannot connect'))).toEqual([])
})
