/* oxlint-disable typescript/no-deprecated -- they are the subject of this file */
import { expect, onTestFinished, test } from 'vitest'
import { resolveHealthOptions } from '../../src/health/options.ts'
import { createRegistry, type Doubt, type LookupAnswer, type NodeInfo } from '../../src/index.ts'
import { cluster, simulate } from '../../src/testing/index.ts'
import { libp2pTransport } from '../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'

test('the earlier options are accepted, and act as the present ones', async () => {
  const registry = await createRegistry({
    cluster: CLUSTER,
    expectedNodes: 64,
    watchdogMs: 500,
    profile: 'lan',
  })
  onTestFinished(() => registry.close())
  expect(registry.register({ name: 'S', version: '1.0.0' }, { health: { reentryMs: 5 } }).active).toBe(true)
  await expect(createRegistry({ watchdogMs: 1, profile: 'lan' })).rejects.toThrow(/watchdogPeriodMs is 1\b/)
  await expect(libp2pTransport({ watchdogMs: 1 })).rejects.toThrow(/watchdogPeriodMs is 1\b/)
  expect(resolveHealthOptions({ reentryMs: 5 }).maxRecoveryDelayMs).toBe(5)
  expect(resolveHealthOptions({ reentryMs: 5, maxRecoveryDelayMs: 7 }).maxRecoveryDelayMs).toBe(7)
})

test('the earlier fields and the earlier event work, and JSON does not show them', () =>
  simulate({ seed: 1 }, async (net) => {
    const [reader, owner] = await cluster(3, { net })
    const { registry } = reader!
    const { tracker } = registry
    const trusted: NodeInfo[] = []
    tracker.on('node_trusted', (node) => trusted.push(node))
    const { instance } = owner!.registry.register({ name: 'S', version: '1.0.0' })
    await net.until('it is found', 10_000, () => registry.lookup('S').ok)
    const pick = registry.acquire('S')
    const answer: LookupAnswer = pick.answer
    expect(answer).toBe(pick.result)
    expect(pick.service!.since).toBe(instance.registeredAt)

    net.isolate(owner!)
    await net.until('it is suspected', 20_000, () => tracker.suspicionOf(instance.node) !== undefined)
    const doubt: Doubt | undefined = tracker.doubtOf(instance.node)
    const node = tracker.nodes().find(({ id }) => id === instance.node)!
    expect([doubt, node.suspect, node.flapping]).toEqual([node.suspicion, node.suspicion, false])
    expect(tracker.doubted).toEqual({ suspected: 1, flapping: 0 })
    const watch = registry.watch('S')
    expect(watch.age).toBe(node.silentMs)
    expect(JSON.stringify([instance, pick, node, watch])).not.toMatch(
      /"(?:since|answer|suspect|flapping|age)":/,
    )

    net.heal()
    await net.until('it is trusted', 20_000, () => trusted.length > 0)
    expect(trusted.map(({ id }) => id)).toEqual([instance.node])
  }))
