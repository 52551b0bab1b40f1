import { expect, test, vi } from 'vitest'
import { VirtualClock } from '../../../src/testing/index.ts'
import { Spokes } from '../../../src/tracker/failure-detection/spokes.ts'
import { tagOf } from '../../../src/wire/probe-message.ts'

async function world(answer: Promise<boolean | undefined> | undefined) {
  const clock = new VirtualClock()
  const leftAt = clock.now()
  await clock.advance(12_000)
  const members = ['far', 'open', 'near', 'meshed', 'listed', 'heard', 'down'].map((node) => ({
    node,
    status: node === 'down' ? 'down' : 'up',
    lastBeat: { heardAt: leftAt + (node === 'heard' ? 7_000 : 5_000) },
  }))
  const lists = {
    of: (peer: string) => (peer === 'near' ? { tags: [tagOf('listed')], more: false } : undefined),
  }
  const isAccepting = vi.fn((node: string) => (node === 'open' ? Promise.resolve(true) : answer))
  const transport = { neighbours: () => ['near', 'without list'], ...(answer && { isAccepting }) }
  const options = { clock, transport, downPeriodMs: 30_000 }
  const spokes = new Spokes(options as never, { size: members.length, all: () => members } as never, lists)
  spokes.heard('meshed', true)
  spokes.heard('far', false)
  const found = vi.fn<() => void>()
  void spokes.check(leftAt, found)
  return { clock, spokes, members, isAccepting, leftAt, found }
}

test.each([
  ['accepts', Promise.resolve(true), 0],
  ['refuses', Promise.resolve(false), 1],
  ['has no address', Promise.resolve(undefined), 1],
  ['never answers', new Promise<boolean>(() => undefined), 1],
  ['cannot be checked by this transport', undefined, 1],
])('a far node that floods its beats and %s', async (_, answer, times) => {
  const { clock, found } = await world(answer)
  await clock.advance(1_000)
  expect(found).toHaveBeenCalledTimes(times)
})

test('checks that overlap dial each doubtful node once, and a later one dials again', async () => {
  const { clock, spokes, isAccepting, leftAt, found } = await world(Promise.resolve(true))
  void spokes.check(leftAt, found)
  await clock.advance(1_000)
  expect(isAccepting.mock.calls.flat()).toEqual(['far', 'open'])
  void spokes.check(leftAt, found)
  expect(isAccepting).toHaveBeenCalledTimes(4)
})

test('a node that leaves during the check is not found', async () => {
  const { clock, members, found } = await world(Promise.resolve(false))
  members.shift()
  await clock.advance(1_000)
  expect(found).not.toHaveBeenCalled()
})

test('nothing is found after the close', async () => {
  const { clock, spokes, found } = await world(Promise.resolve(false))
  spokes.close()
  await clock.advance(1_000)
  expect(found).not.toHaveBeenCalled()
})

test('a port has time to accept over a slow link', async () => {
  let accept!: (accepts: boolean) => void
  const { clock, found } = await world(new Promise<boolean>((resolve) => (accept = resolve)))
  await clock.advance(900)
  accept(true)
  await clock.advance(1_000)
  expect(found).not.toHaveBeenCalled()
})
