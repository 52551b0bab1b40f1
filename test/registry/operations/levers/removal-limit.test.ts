import { expect, test } from 'vitest'
import type { RegistrationHandle } from '../../../../src/registry/registration/handle.ts'
import { SimNode } from '../../../../src/testing/index.ts'
import {
  ADMINISTRATORS,
  MINUTE_MS,
  pull,
  readyVersions,
  TOLD_MS,
  withCluster,
  withNode,
} from './lever-cluster.ts'
import { RemovalLimit } from '../../../../src/registry/operations/levers/removal-limit.ts'

const LIMIT = {
  kind: 'limit-removal',
  service: 'Billing',
  maxShare: 0.25,
  windowMs: MINUTE_MS,
  forMs: 10 * MINUTE_MS,
} as const

const fleet = ({ registry }: SimNode, size: number): RegistrationHandle[] =>
  Array.from({ length: size }, () => registry.register({ name: 'Billing', version: '1.0.0' }))

function fail(handles: readonly RegistrationHandle[]): void {
  for (const handle of handles) handle.update({ state: 'unready', reason: 'probe-failed' })
}

const inRotation = (node: SimNode): number => readyVersions(node).length

test('a quarter leaves in each window, the last one stays, and all leave when the lever ends', async () => {
  await withCluster(async ({ net, admin, owner, caller }) => {
    const handles = fleet(owner, 8)
    const id = pull(admin, LIMIT)
    await net.run(TOLD_MS)
    caller.forgetEvents()
    fail(handles)
    await net.run(TOLD_MS)
    expect(caller.events('service_changed')).toHaveLength(8)
    expect(caller.registry.explain('Billing').find(({ returned }) => returned)).toMatchObject({
      instance: { state: 'ready', reason: 'probe-failed', levers: [{ id, kind: 'limit-removal' }] },
      text: expect.stringContaining('keeps it in rotation, though its owner says unready') as string,
    })
    const counts: number[] = []
    for (let window = 0; window < 11; window++) {
      counts.push(inRotation(caller))
      await net.run(MINUTE_MS)
    }
    expect(counts).toEqual([6, 4, 2, 1, 1, 1, 1, 1, 1, 1, 0])
  })
})

test('it hides no drain, no unregistration, no leave and no death', async () => {
  await withCluster(async ({ net, admin, deputy, owner, caller }) => {
    const [draining, leaving, ...others] = fleet(owner, 4)
    pull(admin, { ...LIMIT, maxShare: 0 })
    fail([...fleet(deputy, 2), ...others, draining!, leaving!])
    await net.run(TOLD_MS)
    const counts = [inRotation(caller)]
    const steps = [
      () => draining?.drain(),
      () => leaving?.unregister(),
      () => deputy.close(),
      () => owner.crash(),
    ]
    for (const step of steps) {
      void step()
      await net.run(TOLD_MS)
      counts.push(inRotation(caller))
    }
    expect(counts).toEqual([6, 5, 4, 2, 0])
  })
})

test('it brings back a fleet that is already out, also on a node that joins late', async () => {
  await withCluster(async ({ net, admin, owner, caller }) => {
    fail(fleet(owner, 8))
    await net.run(TOLD_MS)
    expect(inRotation(caller)).toBe(0)
    const id = pull(admin, LIMIT)
    const options = { administrators: ADMINISTRATORS }
    const late = await SimNode.start({ net, name: 'late', join: [caller.address], options })
    await net.run(TOLD_MS)
    expect(inRotation(caller)).toBe(6)
    expect(late.registry.services()).toEqual(caller.registry.services())
    admin.registry.levers.release(id)
    await net.run(TOLD_MS)
    expect([inRotation(caller), inRotation(late)]).toEqual([0, 0])
  })
})

test('an instance that flaps counts once, and one that recovers loses its flag', async () => {
  await withNode((node) => {
    const [first, second, third] = fleet(node, 8) as [
      RegistrationHandle,
      RegistrationHandle,
      RegistrationHandle,
    ]
    pull(node, LIMIT)
    for (let round = 0; round < 3; round++) {
      first.update({ state: 'ready' })
      fail([first])
    }
    fail([second, third])
    const flagged = () => node.registry.services().flatMap(({ id, levers }) => (levers ? [id] : []))
    expect([inRotation(node), flagged()]).toEqual([6, [third.instance.id]])
    third.update({ state: 'ready' })
    expect([inRotation(node), flagged()]).toEqual([6, []])
  })
})

test('out-of-service is not held back, and a larger fleet lets more leave', async () => {
  await withNode((node) => {
    const handles = fleet(node, 3)
    pull(node, LIMIT)
    fail(handles)
    expect(inRotation(node)).toBe(3)
    fleet(node, 1)
    expect(inRotation(node)).toBe(3)
    pull(node, { kind: 'out-of-service', service: 'Billing' })
    expect(inRotation(node)).toBe(0)
  })
})

test('an instance that is still starting stays out of the rotation', async () => {
  await withNode((node) => {
    fleet(node, 2)
    pull(node, LIMIT)
    node.registry.register({ name: 'Billing', version: '1.0.0', state: 'starting' })
    expect(inRotation(node)).toBe(2)
  })
})

test('no instance leaves during a freeze, and only one quarter at its end', async () => {
  await withNode(async (node) => {
    pull(node, LIMIT)
    fail(fleet(node, 8))
    node.registry.freeze()
    await node.net.run(3 * MINUTE_MS)
    expect(inRotation(node)).toBe(6)
    node.registry.unfreeze()
    await node.net.run(MINUTE_MS - 1)
    expect(inRotation(node)).toBe(4)
  })
})

test('an instance that leaves again does not keep the place of one that left between its two times', () => {
  const terms = { reason: 'test', forMs: 60_000, maxShare: 0.5, windowMs: 1_000 }
  const limit = new RemovalLimit({ kind: 'limit-removal', service: 'Billing', ...terms })
  for (const id of 'abcd') limit.note(id, 'ready')
  const fail = (id: string, now: number): string[] => {
    limit.note(id, 'unready')
    return limit.settle(now)
  }
  expect([fail('a', 0), fail('b', 100)]).toEqual([['a'], ['b']])
  limit.note('a', 'ready')
  expect([fail('a', 500), fail('c', 600)]).toEqual([['a'], []])
  expect([limit.dueAt, limit.settle(1_100)]).toEqual([1_100, ['c']])
})
