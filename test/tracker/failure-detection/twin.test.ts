import { expect, test } from 'vitest'
import { MeasuredLoad } from '../../../src/base/time/load.ts'
import type { NodeId } from '../../../src/core/frame.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Prober } from '../../../src/tracker/failure-detection/prober.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import type { Channel } from '../../../src/tracker/ports.ts'
import { proofText, type ProbeMessage } from '../../../src/wire/probe-message.ts'
import { signatureOf, StubTransport } from '../stub-transport.ts'
import { AnsweringChannel } from './answering-channel.ts'

type ProofRequest = Extract<ProbeMessage, { kind: 'proofRequest' }>

const PROBE_TIMEOUT_MS = 500

/** Starts a process with this node id. `open` returns its channel to a peer. */
function startProcess(clock: VirtualClock, id: NodeId, open: (peer: NodeId) => Channel): Prober {
  const transport = Object.assign(new StubTransport(id), {
    open: (peer: NodeId) => Promise.resolve(open(peer)),
  })
  const options = { transport, clock, random: new SeededRandom(1), probeTimeoutMs: PROBE_TIMEOUT_MS }
  const ignore = (): undefined => undefined
  return new Prober(resolveTrackerOptions(options), {
    load: new MeasuredLoad(resolveTrackerOptions(options)),
    ticks: { within: ignore },
    found: ignore,
    downPeriodOf: () => 30_000,
    exchangeMs: () => Infinity,
    newsFor: () => ({}),
    report: ignore,
  })
}

/** A channel on which `asker` sends, and `answerer` answers. */
function channelTo(answerer: () => Prober, asker: NodeId): Channel {
  const near = new AnsweringChannel((message) => far.receive(message))
  const far = new AnsweringChannel((message) => near.receive(message))
  void answerer().answer(asker, far)
  return near
}

/** Returns whether node a finds a twin through its peer p. If `answer` returns undefined, p does not answer. */
async function findsTwin(answer: (request: ProofRequest) => string | undefined): Promise<boolean> {
  const clock = new VirtualClock()
  const channel = new AnsweringChannel((message) => {
    const signature = message.kind === 'proofRequest' ? answer(message) : undefined
    if (signature !== undefined) channel.receive({ kind: 'proof', number: message.number, signature })
  })
  const found = startProcess(clock, 'a', () => channel).hasTwin('p')
  await clock.advance(3 * PROBE_TIMEOUT_MS)
  return found
}

test.each([
  ['another process with the same id', true],
  ['this process itself', false],
  ['no process with this id', false],
])('a node finds a twin through a peer that is connected to %s: %s', async (connected, expected) => {
  const clock = new VirtualClock()
  const nowhere = (): Channel => new AnsweringChannel(() => undefined)
  const twin = startProcess(clock, 'a', nowhere)
  const peer: Prober = startProcess(clock, 'p', () =>
    channelTo(() => (connected === 'this process itself' ? self : twin), 'p'),
  )
  const self: Prober = startProcess(clock, 'a', () => channelTo(() => peer, 'a'))
  if (connected !== 'no process with this id') peer.connected('a')
  const found = self.hasTwin('p')
  await clock.advance(3 * PROBE_TIMEOUT_MS)
  expect(await found).toBe(expected)
})

test('only a signature with the key of this node over the nonce of this request proves a twin', async () => {
  const old: string[] = []
  expect(await findsTwin(({ nonce }) => old[old.push(signatureOf('a', proofText(nonce))) - 1])).toBe(true)
  expect(await findsTwin(() => old[0])).toBe(false)
  expect(await findsTwin(({ nonce }) => signatureOf('p', proofText(nonce)))).toBe(false)
  expect(await findsTwin(({ nonce }) => signatureOf('a', nonce))).toBe(false)
  expect(await findsTwin(() => Buffer.alloc(64, 1).toString('base64'))).toBe(false)
  expect(await findsTwin(() => '')).toBe(false)
  expect(await findsTwin(() => undefined)).toBe(false)
})

test('each request has a new nonce, even if the random numbers are the same', async () => {
  const nonces: string[] = []
  for (let round = 0; round < 3; round++) await findsTwin(({ nonce }) => (nonces.push(nonce), ''))
  expect(new Set(nonces).size).toBe(3)
})

test('a peer cannot get the proof of a third node', async () => {
  const clock = new VirtualClock()
  const third = startProcess(clock, 'c', () => new AnsweringChannel(() => undefined))
  const self = startProcess(clock, 'a', () => channelTo(() => third, 'a'))
  self.connected('c')
  const answers: ProbeMessage[] = []
  const channel = new AnsweringChannel((message) => answers.push(message))
  void self.answer('p', channel)
  for (const [index, node] of ['a', 'c'].entries())
    channel.receive({ kind: 'proofRequest', number: index + 1, node, nonce: 'x' })
  await clock.advance(3 * PROBE_TIMEOUT_MS)
  expect(answers).toEqual([
    { kind: 'proof', number: 1, signature: signatureOf('a', proofText('x')) },
    { kind: 'proof', number: 2, signature: '' },
  ])
})
