import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { decodeGossip, encodeHint } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { beatOf, heartbeatOf, observer } from '../../cluster/scripted.ts'

/** A node that knows `size` others, and has suspected `lost` of them after hints. The first is `n0`. */
async function searching(size: number, lost: number) {
  const node = await observer()
  const { transport, clock, registry } = node
  onTestFinished(() => registry.close())
  const checkAlive = vi.spyOn(transport, 'checkAlive')
  for (let n = 0; n < size; n++) transport.events.gossip(`n${n}`, 'relay', beatOf(`n${n}`))
  await clock.advance(2_000)
  for (let n = 0; n < lost; n++)
    transport.events.gossip('relay', 'relay', encodeHint({ node: `n${n}`, incarnation: 1_000, lost: true }))
  await clock.advance(5_000)
  expect(registry.nodes().filter(({ suspicion }) => suspicion !== undefined)).toHaveLength(lost)
  checkAlive.mockClear()
  return { ...node, checkAlive }
}

test.each([
  ['connects to it in a small cluster', 4, ['n0', false]],
  ['does not dial it again in a large cluster', 40, undefined],
])('the search for a hinted node %s', async (_, size, dial) => {
  const { clock, checkAlive } = await searching(size, 1)
  await clock.advance(10_000)
  expect(checkAlive.mock.lastCall).toEqual(dial)
})

test('a beat ends the search', async () => {
  const { transport, clock, checkAlive } = await searching(4, 1)
  await clock.advance(1_000)
  checkAlive.mockClear()
  transport.events.gossip('n0', 'relay', heartbeatOf('n0', { beat: 2 }))
  await clock.advance(10_000)
  expect(checkAlive).not.toHaveBeenCalled()
})

test('if many nodes are lost, none is dialled again', async () => {
  const { clock, checkAlive } = await searching(40, 30)
  await clock.advance(10_000)
  expect(checkAlive).not.toHaveBeenCalled()
})

describe('after a hint that a node answers late', () => {
  const hintOf = (lost: boolean): Uint8Array => encodeHint({ node: 'n0', incarnation: 1_000, lost })

  test.each([
    ['just before the hint is not checked', 900, 0],
    ['earlier is checked', 1_100, 1],
  ])('a node that sent a beat %s', async (_, agoMs, checks) => {
    const { transport, clock, checkAlive } = await searching(6, 0)
    transport.events.gossip('n0', 'relay', heartbeatOf('n0', { beat: 2 }))
    await clock.advance(agoMs)
    transport.events.gossip('relay', 'relay', hintOf(false))
    await clock.advance(500)
    expect(checkAlive).toHaveBeenCalledTimes(checks)
  })

  test('a node of a large cluster leaves it to the neighbours', async () => {
    const { transport, clock, checkAlive } = await searching(40, 0)
    transport.events.gossip('relay', 'relay', hintOf(false))
    await clock.advance(5_000)
    expect(checkAlive).not.toHaveBeenCalled()
    expect(transport.published).not.toContainEqual(hintOf(false))
  })

  test('a missing answer leads to a second such hint, and only a second missing one to a hint about its silence', async () => {
    const { transport, clock } = await searching(6, 0)
    const silences = () =>
      transport.published
        .map((each) => decodeGossip(each, WIRE_LIMITS))
        .filter((each) => each.kind === 'hint' && each.silentMs !== undefined)
    transport.events.gossip('relay', 'relay', hintOf(false))
    await clock.advance(2_000)
    expect(transport.published).toContainEqual(hintOf(false))
    expect(silences()).toEqual([])
    await clock.advance(3_000)
    expect(silences()).toMatchObject([{ node: 'n0', silentMs: expect.any(Number) as number }])
  })
})
