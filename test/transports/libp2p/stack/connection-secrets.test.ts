import { expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry, type Registry } from '../../../../src/index.ts'
import { libp2pTransport, type Libp2pTransportOptions } from '../../../../src/transports/libp2p/index.ts'
import type { ReloadableTransport } from '../../../../src/transports/libp2p/index.ts'
import { ConnectionSecrets } from '../../../../src/transports/libp2p/stack/connection-secrets.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'

const OLD = 'the old secret of the cluster'
const NEW = 'the new secret of the cluster'
const STEPS = [[OLD, NEW], [NEW, OLD], [NEW]]

interface Member {
  readonly transport: ReloadableTransport
  readonly registry: Registry
  readonly problems: string[]
  /** What a rotation must not cause. */
  readonly losses: string[]
}

async function start(options: Libp2pTransportOptions, seed?: Member): Promise<Member> {
  const transport = await libp2pTransport({
    cluster: CLUSTER,
    join: seed?.registry.addresses ?? [],
    ...options,
  })
  const registry = await createRegistry({ transport, flush: 'eager' })
  onTestFinished(() => registry.close())
  const member: Member = { transport, registry, problems: [], losses: [] }
  registry.tracker.on('problem', ({ error }) => member.problems.push(error.message))
  registry.tracker.on('node_down', ({ reason }) => member.losses.push(`down: ${reason}`))
  registry.tracker.on('node_suspected', ({ reason }) => member.losses.push(`suspected: ${reason}`))
  return member
}

const asked = vi.spyOn(ConnectionSecrets.prototype, 'peersWithRemovedSecret')

/** Waits until no connection has a removed secret, until all are neighbours, and until each has seen a new service of each. */
async function talk(members: readonly Member[]): Promise<void> {
  await expect
    .poll(() =>
      [...new Set(asked.mock.contexts as ConnectionSecrets[])].flatMap((each) =>
        each.peersWithRemovedSecret(),
      ),
    )
    .toEqual([])
  const name = `Service${members[0]!.registry.services().length}`
  for (const { registry } of members) registry.register({ name, version: '1.0.0' })
  for (const { registry, transport } of members) {
    await expect.poll(() => registry.lookupAll(name)).toHaveLength(members.length)
    await expect.poll(() => transport.neighbours()).toHaveLength(members.length - 1)
  }
}

test.each([
  ['dialled it', OLD, [NEW, OLD], false],
  ['dialled it when it had no other', OLD, OLD, false],
  ['was dialled', OLD, [OLD, NEW], true],
  ['has no secret', undefined, undefined, false],
] as const)('a node that removes a secret cuts off a peer that %s', async (_, theirs, ours, isSeed) => {
  const first = await start(theirs === undefined ? {} : { secret: isSeed ? theirs : ours })
  const second = await start(theirs === undefined ? {} : { secret: isSeed ? ours : theirs }, first)
  const [node, former] = isSeed ? [second, first] : [first, second]
  await talk([node, former])
  node.registry.reload({ secret: NEW })
  await expect
    .poll(() => node.problems.join())
    .toMatch(/the peer (?:has|.* probably has) (?:another|no) secret/)
  expect([node.transport.neighbours(), former.transport.neighbours()]).toEqual([[], []])
})

test('a connection with a secret that stays is not closed', async () => {
  const node = await start({ secret: [OLD, NEW] })

  const peer = await start({ secret: NEW }, node)
  await talk([node, peer])
  // The connection could not be made again, because each node dials with a secret that the other lacks.
  node.registry.reload({ secret: ['the third secret of the cluster', NEW] })
  peer.registry.reload({ secret: ['the fourth secret of the cluster', NEW] })
  await talk([node, peer])
  expect([node.losses, peer.losses]).toEqual([[], []])
})

test.each(['one after the other', 'all at once'])('a rotation, %s, takes no node down', async (pace) => {
  const members = [await start({ secret: OLD })]
  for (let count = 0; count < 3; count++) members.push(await start({ secret: OLD }, members[0]))
  await talk(members)
  for (const secret of STEPS) {
    for (const { registry } of members) {
      registry.reload({ secret })
      if (pace === 'one after the other') await talk(members)
    }
    await talk(members)
  }
  expect(members.flatMap(({ losses }) => losses)).toEqual([])
})

test('a rotation keeps a peer that has only a fallback secret', async () => {
  const raw = `${OLD}\n`
  const node = await start({ secret: OLD, fallbackSecret: raw })
  const peer = await start({ secret: raw }, node)
  await talk([node, peer])
  for (const secret of STEPS) {
    node.registry.reload({ secret })
    await talk([node, peer])
    peer.registry.reload({ secret: secret.map((each) => (each === OLD ? raw : each)) })
    await talk([node, peer])
  }
  expect([node.losses, peer.losses]).toEqual([[], []])
})

test('a placeholder is refused by reload, and changes nothing', async () => {
  const node = await start({ secret: OLD })
  expect(() => node.registry.reload({ secret: '${ROLLCALL_SECRET}' })).toThrow('looks like a placeholder')
  await talk([node, await start({ secret: OLD }, node)])
})

test.each([{}, { secret: NEW }])(
  'with allowAnyone, a node with a secret refuses a peer with %j',
  async (options) => {
    const node = await start({ secret: OLD, allowAnyone: true })
    await start({ ...options, allowAnyone: true }, node)
    await expect.poll(() => node.problems.join()).toContain('secret')
    expect(node.registry.nodes()).toHaveLength(1)
  },
)
