import { expect, test } from 'vitest'
import { cluster, SimulatedNetwork } from '../../../../src/testing/index.ts'

const BILLING = { name: 'Billing', version: '2.1.0' }

async function start(net: SimulatedNetwork) {
  const [node] = await cluster(1, { net })
  return node!.registry
}

test('an outage lasts from the loss of the last ready instance until the next one is ready', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const registry = await start(net)
  const [first, second] = [registry.register(BILLING), registry.register(BILLING)]
  first.update({ state: 'unready' })
  await net.run(1_000)
  expect(registry.unavailable()).toEqual([])
  second.update({ state: 'draining' })
  await net.run(2_000)
  second.unregister()
  await net.run(3_000)
  expect(registry.unavailable()).toEqual([{ name: 'Billing', forMs: 5_000, instances: 1 }])
  first.update({ state: 'ready' })
  expect(registry.unavailable()).toEqual([])
  first.unregister()
  expect(registry.unavailable()).toEqual([{ name: 'Billing', forMs: 0, instances: 0 }])
})

test('a service that was never ready stays listed, and one without instances for an hour', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const registry = await start(net)
  registry.register({ ...BILLING, state: 'starting' })
  const mail = registry.register({ name: 'Mail', version: '1.0.0', state: 'starting' })
  await net.run(600_000)
  mail.unregister()
  await net.run(3_599_000)
  expect(registry.unavailable().map(({ name }) => name)).toEqual(['Billing', 'Mail'])
  await net.run(1_000)
  expect(registry.unavailable()).toEqual([{ name: 'Billing', forMs: 4_200_000, instances: 1 }])
  registry.register({ name: 'Mail', version: '1.0.0', state: 'starting' })
  expect(registry.unavailable()[1]).toEqual({ name: 'Mail', forMs: 0, instances: 1 })
})

test('at most 1,024 services are followed', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const registry = await start(net)
  for (let n = 0; n < 1_030; n++) registry.register({ name: `s${n}`, version: '1.0.0' }).unregister()
  expect(registry.unavailable()).toHaveLength(1_024)
  expect(registry.unavailable().at(-1)?.name).toBe('s1029')
})

const TERMS = { reason: 'so', forMs: 600_000, scope: 'node' } as const
const ADD = { kind: 'add-instance', service: 'Billing', version: '2.1.0', address: 'a:1', ...TERMS } as const

test.each(['released', 'expired'])(
  'a service that only levers made is not missed when they have %s',
  async (end) => {
    using net = new SimulatedNetwork({ seed: 1 })
    const registry = await start(net)
    const levers = [registry.levers.pull(ADD), registry.levers.pull({ ...ADD, address: 'a:2' })]
    registry.levers.pull({ kind: 'out-of-service', service: 'Billing', ...TERMS, forMs: 2 * TERMS.forMs })
    expect(registry.unavailable()).toEqual([{ name: 'Billing', forMs: 0, instances: 2 }])
    if (end === 'expired') await net.run(TERMS.forMs + 1_000)
    else for (const { id } of levers) registry.levers.release(id)
    expect(registry.unavailable()).toEqual([])
    const examination = registry.examine()
    await net.run(30_000)
    expect((await examination).findings.map(({ code }) => code)).not.toContain('no-ready-instance')
  },
)

test.each([
  'register unregister pull',
  'register pull unregister',
  'pull register unregister',
  'register pull unregister pull',
  'register unregister pull release pull',
])('a service that a node had registered is missed when its levers end: %s', async (steps) => {
  using net = new SimulatedNetwork({ seed: 1 })
  const registry = await start(net)
  const release = (): void => {
    for (const { id } of registry.levers.list()) registry.levers.release(id)
  }
  let handle: { unregister(): unknown } | undefined
  for (const step of steps.split(' ')) {
    if (step === 'register') handle = registry.register(BILLING)
    else if (step === 'unregister') handle?.unregister()
    else if (step === 'pull') registry.levers.pull(ADD)
    else release()
  }
  expect(registry.unavailable()).toEqual([])
  release()
  expect(registry.unavailable()).toEqual([{ name: 'Billing', forMs: 0, instances: 0 }])
})

test('a lever does not bring back a service that was forgotten', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const registry = await start(net)
  registry.register(BILLING).unregister()
  await net.run(3_600_000)
  registry.levers.release(registry.levers.pull(ADD).id)
  expect(registry.unavailable()).toEqual([])
})
