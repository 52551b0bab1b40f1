import { expect, test } from 'vitest'
import { MeasuredLoad } from '../../../src/base/time/load.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { Prober } from '../../../src/tracker/failure-detection/prober.ts'
import { AnsweringChannel } from './answering-channel.ts'
import { StubTransport } from '../stub-transport.ts'

/** Creates a prober with these neighbours. `calls` records what it reports. */
function createProber(...peers: string[]) {
  const clock = new VirtualClock()
  const channels = new Map(peers.map((peer) => [peer, new AnsweringChannel()]))
  const transport = Object.assign(new StubTransport('a'), {
    open: (peer: string) => Promise.resolve(channels.get(peer) ?? new AnsweringChannel()),
    hangUp: (peer: string) => calls.push(`hang up ${peer}`),
  })
  const calls: string[] = []
  const late: string[] = []
  const options = resolveTrackerOptions({ transport, clock, random: new SeededRandom(1) })
  const load = new MeasuredLoad(options)
  const prober = new Prober(options, {
    load,
    ticks: { within: () => undefined },
    found(peer, { is }) {
      if (is === 'reached') calls.push(`answers others ${peer}`)
      if (is === 'answersLate') late.push(peer)
      if (is === 'unanswered') calls.push(`unanswered ${peer}`)
      if (is === 'needsNewConnection') transport.hangUp(peer)
    },
    exchangeMs: () => Infinity,
    downPeriodOf: () => options.downPeriodMs,
    newsFor: () => ({}),
    received: () => undefined,
    report: () => undefined,
  })
  for (const peer of peers) prober.connected(peer)
  return { clock, channels, calls, late, load, prober }
}

test('a node is suspected after three unanswered probes in a row, but not if it answers every third one', async () => {
  const { clock, channels, calls } = createProber('b', 'c')
  const b = channels.get('b')!
  for (let n = 0; n < 50; n++) {
    b.answers = false
    await clock.advance(1_800)
    b.answers = true
    await clock.advance(1_200)
  }
  expect(calls).toEqual([])
  // The late answers have stretched the time-outs.
  await clock.advance(32_000)
  b.answers = false
  await clock.advance(4_000)
  expect(calls).toEqual(['unanswered b'])
})

test('while all neighbours are heard, only the watched one is probed, and only once', async () => {
  const { clock, prober } = createProber('b', 'c')
  for (let n = 0; n < 100; n++) {
    for (const peer of ['b', 'c']) prober.heard(peer)
    await clock.advance(300)
  }
  expect(['b', 'c'].map((peer) => prober.countsOf(peer)?.asked)).toEqual([1, 0])
})

test('under load a node probes less often, and waits longer before it suspects and hangs up', async () => {
  const { clock, prober, channels, calls, load } = createProber('b', 'c')
  const underLoad = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      load.observe(1_000)
      await clock.advance(1_000)
    }
  }
  await underLoad(5)
  expect(prober.awareness).toBe(3)
  const before = prober.countsOf('b')!.asked
  await underLoad(60)
  expect(prober.countsOf('b')!.asked - before).toBeLessThan(25)
  channels.get('b')!.answers = false
  await underLoad(11)
  expect(calls).toEqual([])
  await underLoad(20)
  expect(new Set(calls)).toEqual(new Set(['unanswered b', 'hang up b']))
})

test('pings do not pile up at a neighbour that does not answer', async () => {
  const { clock, channels, prober } = createProber('b')
  channels.get('b')!.answers = false
  await clock.advance(5_500)
  expect(prober.countsOf('b')!.unanswered).toBe(4)
  expect(channels.get('b')!.unanswered).toBe(1)
})

test('a neighbour that did not answer a ping for another node is probed every probePeriodMs', async () => {
  const { clock, calls, channels, prober } = createProber('b', 'c')
  // The node watches `b`, so it probes `c` rarely.
  await clock.advance(1_000)
  channels.get('c')!.answers = false
  const asking = new AnsweringChannel(() => undefined)
  void prober.answer('b', asking)
  asking.receive({ kind: 'pingRequest', number: 1, node: 'c' })
  await clock.advance(3_500)
  expect(calls).toEqual(['unanswered c'])
})

test.each([
  { others: ['c'], expected: ['b'] },
  { others: [], expected: [] },
])(
  'a neighbour that hangs before its first answer is late only if others have answered: $others',
  async ({ others, expected }) => {
    const { clock, channels, late, prober } = createProber(...others)
    await clock.advance(1_000)
    channels.set('b', Object.assign(new AnsweringChannel(), { answers: false }))
    prober.connected('b')
    await clock.advance(1_500)
    expect(late).toEqual(expected)
  },
)

test('a node whose helpers are silent too doubts itself, and waits longer before it suspects', async () => {
  const { clock, channels, calls, prober } = createProber('b', 'c', 'd')
  await clock.advance(2_000)
  for (const channel of channels.values()) channel.answers = false
  await clock.advance(4_500)
  expect(prober.awareness).toBeGreaterThan(0)
  expect(calls).toEqual([])
})

test('one helper that reaches a node counts, also after another one has failed', async () => {
  const { clock, channels, prober } = createProber('b', 'c')
  const isReached = prober.pingIndirectly('x')
  for (const [peer, channel] of channels) {
    await clock.advance(10)
    channel.receive({ kind: 'pingResult', number: 1, alive: peer === 'c' })
  }
  expect(await isReached).toBe(true)
})

test('an answer counts only for the open question with its number and kind', async () => {
  const { clock, channels, prober } = createProber('b', 'c')
  const c = channels.get('c')!
  const expired = prober.pingIndirectly('b')
  await clock.advance(1_100)
  const open = prober.pingIndirectly('b')
  for (const number of [1, 99]) c.receive({ kind: 'pingResult', number, alive: true })
  await clock.advance(1_100)
  const answered = prober.pingIndirectly('b')
  c.answer(3)
  c.receive({ kind: 'pingResult', number: 3, alive: true })
  expect(await Promise.all([expired, open, answered])).toEqual([false, false, true])
})

test('the ping of a returning node ends after its time-out if the neighbour between them hangs', async () => {
  const { clock, prober, channels } = createProber('b', 'c')
  channels.get('b')!.answers = false
  const result = prober.pingThrough('b', 'returning').then((isReached) => [isReached, clock.now()])
  await clock.advance(10_000)
  expect(await result).toEqual([false, 1_000])
})

test('a ping through a node that is no neighbour any more fails at once', async () => {
  const { prober } = createProber('b')
  prober.disconnected('b')
  expect(await prober.pingThrough('b', 'returning')).toBe(false)
})
