import { expect, onTestFinished, test, vi } from 'vitest'
import { decodeGossip, encodeHint, type Hint } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { beatOf, heartbeatOf, observer } from '../../cluster/scripted.ts'

/** A node that heard b 2 s ago, through others. Each dial is refused. */
async function knowingB() {
  const node = await observer()
  const { transport, clock, registry, told } = node
  onTestFinished(() => registry.close())
  const dials = vi.spyOn(transport, 'checkAlive').mockResolvedValue('refused')
  const hear = (message: Uint8Array, author = 'b') => transport.events.gossip(author, 'relay', message)
  hear(beatOf('b'))
  await clock.advance(2_000)
  told.length = 0
  const hint = (facts: Partial<Hint>, author = 'relay') =>
    hear(encodeHint({ node: 'b', incarnation: 1_000, lost: facts.silentMs === undefined, ...facts }), author)
  const sentHints = () =>
    transport.published.filter((each) => decodeGossip(each, WIRE_LIMITS).kind === 'hint')
  return { ...node, dials, hear, hint, sentHints }
}

test.each<[string, Partial<Hint>]>([
  ['the silence of an unknown node', { node: 'x', silentMs: 5_000 }],
  ['the death of an unknown node', { node: 'x' }],
  ['the silence of an earlier incarnation', { incarnation: 999, silentMs: 5_000 }],
  ['the death of an earlier incarnation', { incarnation: 999 }],
])('a hint about %s changes nothing', async (_, facts) => {
  const { clock, registry, dials, hint, sentHints } = await knowingB()
  hint(facts)
  await clock.advance(10_000)
  expect(registry.nodes().slice(1)).toMatchObject([{ id: 'b', status: 'up', suspicion: undefined }])
  expect([dials.mock.calls, sentHints()]).toEqual([[], []])
})

test.each([0, 1, 6])(
  'a silence that %i nodes confirm takes a node down once, after downPeriodMs',
  async (count) => {
    const { clock, told, hint } = await knowingB()
    for (let n = 0; n < 2 * count; n++) hint({ silentMs: 2_000 }, `witness ${n % count}`)
    await clock.advance(28_000)
    expect(told).toEqual([])
    await clock.advance(1_500)
    expect(told.splice(0)).toEqual(['service_down s silent', 'node_down b silent'])
    hint({ silentMs: 32_000 })
    await clock.advance(30_000)
    expect(told).toEqual([])
  },
)

test('a second report of a death causes no event, dial or hint', async () => {
  const { transport, clock, told, dials, hint, sentHints } = await knowingB()
  for (let round = 0; round < 2; round++) {
    hint({})
    await clock.advance(6_000)
    transport.events.dead('b', 'refused')
    expect(told).toEqual(['service_down s refused', 'node_down b refused'])
    expect([dials.mock.calls.length, sentHints().length]).toEqual([1, 1])
  }
})

test('only a new beat ends a suspicion, and no beat brings up a node that is up', async () => {
  const { clock, registry, told, hear, hint } = await knowingB()
  hint({ silentMs: 2_000 })
  await clock.advance(5_000)
  const suspicions = [1, 2, 3].map((beat) => {
    hear(heartbeatOf('b', { beat }))
    return registry.nodes()[1]?.suspicion
  })
  expect(suspicions).toEqual(['unreachable', undefined, undefined])
  expect(told).toEqual([])
})

const at = (address: string) =>
  ({
    to: 1,
    writes: [{ kind: 'put', version: 1, ref: 1, topic: '$node', key: 'b', meta: { addresses: [address] } }],
  }) as const

test('a node that has left can come back at another address', async () => {
  const { registry, hear } = await knowingB()
  hear(heartbeatOf('b', { beat: 2, left: true }))
  hear(beatOf('b', { incarnation: 2_000, ...at('/memory/elsewhere') }))
  expect(registry.nodes()[1]).toMatchObject({ id: 'b', status: 'up', addresses: ['/memory/elsewhere'] })
})

test('a new node with the same name does not take down one that rejects dials', async () => {
  const { clock, told, hear } = await knowingB()
  hear(beatOf('namesake', at('/memory/elsewhere')), 'namesake')
  await clock.advance(10_000)
  expect(told).toEqual(['node_up namesake'])
})

test.each(['refused', 'replaced'] as const)(
  'a dial without an answer, and then one that finds %s, prove nothing',
  async (found) => {
    const { clock, told, dials, hint } = await knowingB()
    dials.mockResolvedValue(found).mockResolvedValueOnce('unknown')
    hint({ silentMs: 2_000 })
    await clock.advance(20_000)
    expect(dials.mock.calls.length).toBeGreaterThan(2)
    expect(told).toEqual([])
  },
)
