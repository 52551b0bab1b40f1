import { expect, test } from 'vitest'
import type { Instance, RegistrationHandle } from '../../../src/index.ts'
import type { SimNode, SimulatedNetwork } from '../../../src/testing/index.ts'
import { onSeeds } from '../../cluster/scenario.ts'
import {
  leverCluster,
  leverIds,
  MINUTE_MS,
  pull,
  type ShortSpec,
} from '../operations/levers/lever-cluster.ts'
import { PlainModel, type Plain } from './plain-model.ts'
import { NAME, Readers, sorted } from './readers.ts'

const VERSIONS = ['1.0.0', '2.0.0', '2.1.0']
const STATES = ['ready', 'ready', 'ready', 'unready', 'unready', 'starting', 'draining'] as const

const SPECS: readonly ShortSpec[] = [
  { kind: 'out-of-service', service: NAME, version: '2.1.0' },
  { kind: 'out-of-service', node: 'owner-1' },
  { kind: 'out-of-service', service: NAME },
  { kind: 'add-instance', service: NAME, version: '2.0.0', address: 'host:1', zone: 'a' },
  { kind: 'shift', service: NAME, version: '1.0.0', percent: 30 },
  { kind: 'limit-removal', service: NAME, maxShare: 0.2, windowMs: 5_000 },
]

const REACTS_TO = [
  'service_up',
  'service_changed',
  'service_down',
  'degraded',
  'restored',
  'lever_ended',
] as const

/** The model leaves it to the limit which of the unready instances stay. */
const plainOf = ({ id, node, version, state, levers }: Instance): Plain => {
  const isKept = levers?.some(({ kind }) => kind === 'limit-removal')
  return { id, node, version, state: isKept ? 'unready' : state }
}

/** Does random things to a cluster, and checks one node after each. Returns what the checks have covered. */
async function wander(net: SimulatedNetwork): Promise<{ stale: number; past: number; reactions: number }> {
  const random = net.random.fork('scenario')
  const any = <Item>(items: readonly Item[]): Item => items[Math.floor(random.next() * items.length)]!
  const { admin, deputy, owner, caller, all } = await leverCluster(net, {
    maxJournalBytes: any([30_000, 4_000_000]),
  })
  const { registry } = caller
  const model = new PlainModel(registry)
  const readers = new Readers(registry)

  let handles: { node: SimNode; handle: RegistrationHandle }[] = []
  const register = (node: SimNode): void => {
    if (!node.alive) return
    const spec = { name: NAME, version: any(VERSIONS), zone: any(['a', 'b']), weight: any([1, 2]) }
    const handle = node.registry.register(spec)
    handles.push({ node, handle })
  }
  const update = (): unknown => handles.length > 0 && any(handles).handle.update({ state: any(STATES) })
  const unregister = (): void => handles.splice(random.next() * handles.length, 1)[0]?.handle.unregister()
  const forMs = (): number => any([3_000, 10_000, 30_000])
  const ownLevers = (): string[] =>
    registry.levers.list().flatMap(({ id, scope }) => (scope === 'node' ? id : []))
  const local = [
    () => register(caller),
    update,
    unregister,
    () => pull(caller, { ...any([...SPECS, { kind: 'freeze' } as const]), scope: 'node', forMs: forMs() }),
    () => ownLevers().length > 0 && registry.levers.release(any(ownLevers())),
    () => registry.unfreeze(),
    () => registry.unfreeze(),
    () => {
      const refused = (model.refused = any([undefined, undefined, ...VERSIONS]))
      registry.reload({ authorize: (_, { version }) => version !== refused })
    },
  ]
  const killOrRestart = async (node: SimNode): Promise<void> => {
    handles = handles.filter((each) => each.node !== node)
    if (node.alive) node.crash()
    else await node.restart()
  }
  const steps: readonly (() => unknown)[] = [
    ...local,
    () => registry.freeze(),
    () => {
      // A listener ends the freeze while a lever changes instances, and changes of the same ones are held back.
      registry.freeze()
      for (const { node, handle } of handles) if (node === caller) handle.update({ state: any(STATES) })
      registry.once('service_changed', () => registry.unfreeze())
      pull(caller, { kind: 'out-of-service', service: NAME, scope: 'node', forMs: 3_000 })
    },
    () => register(owner),
    () => register(any([owner, deputy, admin])),
    () => register(deputy),
    update,
    () => pull(admin, { ...any(SPECS), forMs: forMs() }),
    () => leverIds(admin).length > 0 && admin.registry.levers.release(any(leverIds(admin))),
    () => random.next() < 0.5 && killOrRestart(any([owner, deputy])),
    () => net.isolate(any(all)),
    async () => {
      // Stale instances need a node that this one has heard, and that then falls silent.
      const node = any([owner, deputy])
      net.heal()
      registry.unfreeze()
      register(node)
      await net.run(16_000)
      net.isolate(node)
      await net.run(32_000)
    },
    () => net.heal(),
  ]

  let [reactionsLeft, reactions, past] = [0, 0, 0]
  const freezeInListener = (): void => {
    registry.freeze()
    model.isKnown = false
  }
  const react = (): void => {
    // A lookup in the middle of the events must not leave a wrong answer in a cache.
    registry.lookup(NAME)
    if (reactionsLeft-- <= 0) return
    reactions++
    any([...local, freezeInListener])()
  }
  for (const event of REACTS_TO) registry.on(event, react)

  const check = (): void => {
    const found = readers.check(caller.clock.wallNow())
    if (!model.isKnown) return
    const shown = registry.services()
    expect(sorted(shown.map(plainOf))).toEqual(sorted(model.instances()))
    const ready = model.instances().filter(({ state }) => state === 'ready')
    const isPlain =
      !registry.frozen &&
      registry.nodes().every(({ suspicion }) => suspicion === undefined) &&
      registry.levers.list().every(({ kind }) => kind !== 'shift' && kind !== 'limit-removal')
    const highest = VERSIONS.findLast((each) => ready.some(({ version }) => version === each))
    if (isPlain)
      expect(found).toEqual(sorted(ready.filter(({ version }) => version === highest)).map(({ id }) => id))
  }

  for (const node of [owner, owner, owner, deputy, deputy, admin, caller]) register(node)
  for (let step = 0; step < 100; step++) {
    reactionsLeft = any([0, 0, 1, 3])
    await any(steps)()
    await net.run(any([1, 100, 2_000, 2_000, 16_000]))
    check()
    // `why` takes whole ms.
    await net.run(1)
    if (step % 10 === 9) past += readers.checkPast(15)
  }

  reactionsLeft = 0
  net.heal()
  registry.unfreeze()
  model.refused = undefined
  registry.reload({ authorize: () => true })
  await net.run(3 * MINUTE_MS)
  check()
  const written = handles.map(({ handle }) => handle.instance)
  expect(sorted(registry.services())).toEqual(sorted(written))
  return { stale: readers.staleResults, past, reactions }
}

test('under random writes, kills, splits, levers, freezes and listeners, all readers agree with a plain model', async () => {
  const covered = { stale: 0, past: 0, reactions: 0 }
  await onSeeds(12, { record: [] }, async (net) => {
    const counts = await wander(net)
    for (const key of ['stale', 'past', 'reactions'] as const) covered[key] += counts[key]
  })
  for (const count of Object.values(covered)) expect(count).toBeGreaterThan(10)
})
