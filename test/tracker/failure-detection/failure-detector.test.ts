import { expect, onTestFinished, test, vi } from 'vitest'
import type { Transport } from '../../../src/tracker/ports.ts'
import { encodeHint } from '../../../src/wire/gossip.ts'
import { beatOf, heartbeatOf, observer } from '../../cluster/scripted.ts'
import { AnsweringChannel } from './answering-channel.ts'

const hintAbout = (node: string, lost = false): Uint8Array => encodeHint({ node, incarnation: 1_000, lost })

/** A node that knows `near` and `far`, is connected with `near`, and has received so many hints about other nodes. */
async function afterHints(count: number) {
  const { transport, clock, registry } = await observer()
  onTestFinished(() => registry.close())
  const channel = new AnsweringChannel()
  const open: Transport['open'] = (_, purpose) =>
    purpose === 'probe' ? Promise.resolve(channel) : new Promise(() => undefined)
  Object.assign(transport, { open })
  for (const node of ['near', 'far']) transport.events.gossip(node, 'relay', beatOf(node))
  transport.peers = ['near']
  transport.events.connected('near')
  await clock.advance(3_000)
  const checkAlive = vi.spyOn(transport, 'checkAlive')
  const receive = (message: Uint8Array, author = 'relay'): void =>
    void transport.events.gossip(author, 'relay', message)
  for (let n = 0; n < count; n++) receive(hintAbout(`other${n}`))

  /** Makes `near` stop answering. Returns the ms until this node sends a hint about it. */
  const hang = async (): Promise<number> => {
    channel.answers = false
    const since = clock.now()
    const hint = Buffer.from(hintAbout('near'))
    while (!transport.published.some((message) => hint.equals(message)) && clock.now() - since < 10_000)
      await clock.advance(50)
    return clock.now() - since
  }
  return { clock, registry, checkAlive, receive, hang }
}

test('if hints are frequent, a hint about a silent neighbour waits for the third probe', async () => {
  const earlyMs = await (await afterHints(15)).hang()
  const lateMs = await (await afterHints(16)).hang()
  // The first hint comes half a time-out after the first probe. The third probe comes two time-outs after it.
  expect(lateMs - earlyMs).toBeCloseTo(1_500, -2.5)
})

test.each([
  ['is suspected if it does not answer the hint', false, ['unanswered']],
  ['is not suspected if its answer comes through another node', true, []],
])('a silent neighbour %s', async (_, answers, suspicions) => {
  const { clock, registry, receive, hang } = await afterHints(16)
  await hang()
  if (answers) receive(heartbeatOf('near', { beat: 2 }), 'near')
  await clock.advance(1_500)
  expect(registry.nodes().flatMap(({ suspicion }) => suspicion ?? [])).toEqual(suspicions)
})

test.each([
  ['is checked if hints are rare', 14, false, 1],
  ['is not checked if hints are frequent', 15, false, 0],
  ['is always checked after a hint about its death', 16, true, 1],
])('a hinted node without a connection %s', async (_, hints, lost, checks) => {
  const { clock, checkAlive, receive } = await afterHints(hints)
  receive(hintAbout('far', lost))
  await clock.advance(500)
  expect(checkAlive).toHaveBeenCalledTimes(checks)
})

test('hints are no longer frequent after downPeriodMs', async () => {
  const { clock, checkAlive, receive } = await afterHints(16)
  await clock.advance(15_000)
  receive(heartbeatOf('far', { beat: 2 }), 'far')
  await clock.advance(15_000)
  receive(hintAbout('far'))
  await clock.advance(500)
  expect(checkAlive).toHaveBeenCalledTimes(1)
})
