import { describe, expect, test } from 'vitest'
import { createTracker } from '../../../src/index.ts'
import { cluster, simAddress, simulate, type SimNode } from '../../../src/testing/index.ts'
import { encodeViewMessage, VIEW_LIMITS, viewText, type ViewMessage } from '../../../src/wire/view-message.ts'
import { answerWith, openView, request } from './scripted-views.ts'
import { internalsOf } from '../../../src/tracker/internals.ts'

const { pageBytes, maxViewBytes } = VIEW_LIMITS
type Four = readonly [SimNode, SimNode, SimNode, SimNode]

/** Runs a scenario on the nodes a to d. `links` are the only connections, such as `ab bc`. */
const scenario = (links: string, run: (nodes: Four) => Promise<void>) =>
  simulate({ seed: 1 }, async (net) => {
    net.limitLinks(links.split(' ').map(([one = '', other = '']) => [simAddress(one), simAddress(other)]))
    await run((await cluster(4, { net, seeds: 4, formWithinMs: 60_000 })) as unknown as Four)
  })

const survey = (node: SimNode) => node.net.settle(internalsOf(node.tracker).views.survey(4_000))
const reasonsOf = async (node: SimNode): Promise<string[]> =>
  (await survey(node)).unanswered.map(({ name, reason }) => `${name} ${reason}`)

describe('a survey', () => {
  test('reaches all nodes of a line, and measures their clocks', () =>
    scenario('ab bc cd', async ([a, b, c, d]) => {
      a.net.setFaults(b, c, { delayMs: [40, 40] })
      d.jumpWall(5_000)
      const { views, unanswered } = await survey(a)
      expect([views.map(({ name }) => name), unanswered]).toEqual([['a', 'b', 'c', 'd'], []])
      const { clockOffsetMs, roundTripMs, neighbours } = views[3]!
      expect(neighbours).toEqual([c.id])
      // Without the time for which d waited for its address checks.
      expect(roundTripMs).toBeGreaterThanOrEqual(160)
      expect(roundTripMs).toBeLessThan(250)
      expect(Math.abs(clockOffsetMs - 5_000)).toBeLessThanOrEqual(roundTripMs / 2)
    }))

  test('is the only cause of view traffic', () =>
    scenario('ab bc cd', async ([{ net }]) => {
      await net.run(60_000)
      expect(net.traffic.view.messages).toBe(0)
    }))

  test('gets an answer from a tracker without a registry', () =>
    simulate({ seed: 1 }, async (net) => {
      const [a] = await cluster(1, { net })
      const transport = net.transport({ id: 'bare', join: [a!.address] })
      const tracker = await createTracker({ name: 'bare', transport, clock: net.clock, random: net.random })
      await net.run(3_000)
      expect((await survey(a!)).views[1]).toMatchObject({ name: 'bare', services: [], frozen: false })
      await net.settle(tracker.close())
    }))

  test('gets a long view in pages. It leaves out healthy services first', () =>
    scenario('ab bc cd', async ([a, , , d]) => {
      for (let at = 0; at < 2_100; at++)
        d.registry.register({ name: `${at}`.padEnd(250, '.'), version: '1.0.0' })
      d.registry.register({ name: 'zzz', version: '1.0.0', state: 'starting' })
      const { services, omitted, nodes } = (await survey(a)).views[3]!
      expect([services[0]?.name, services.length + omitted.services, nodes.length]).toEqual(['zzz', 2_101, 3])
      expect(omitted.services).toBeGreaterThan(0)
      expect(JSON.stringify(services).length).toBeGreaterThan(40 * pageBytes)
    }))
})

describe('a hostile answer', () => {
  const page = (length: number): ViewMessage => ({ kind: 'page', bytes: new Uint8Array(length).fill(32) })
  function* endless(message: ViewMessage): Iterable<ViewMessage> {
    for (;;) yield message
  }
  const signed = (signer: SimNode, nonce: string, bytes: Uint8Array): ViewMessage[] => [
    { kind: 'page', bytes },
    { kind: 'signature', signature: signer.transport.sign(viewText(nonce, bytes)) },
  ]
  const FAULTS: readonly [
    string,
    string,
    (d: SimNode, nonce: string) => Iterable<ViewMessage | Uint8Array>,
  ][] = [
    ['endless full pages', 'LIMIT', () => endless(page(pageBytes))],
    ['endless short pages', 'INVALID', () => endless(page(1))],
    ['endless empty pages', 'INVALID', () => endless(page(0))],
    ['a page that is too large', 'LIMIT', () => [page(2 * pageBytes)]],
    ['bytes that are no message', 'INVALID', () => [Uint8Array.of(255, 255)]],
    ['a request', 'INVALID', (_, nonce) => [{ kind: 'request', nonce, path: [], maxBytes: maxViewBytes }]],
    ['signed text that is no JSON', 'INVALID', (d, nonce) => signed(d, nonce, Buffer.from('{'))],
    ['signed JSON that is no view', 'INVALID', (d, nonce) => signed(d, nonce, Buffer.from('{"view":[]}'))],
  ]

  test.each(FAULTS)('is dropped and reported: %s', (_, code, script) =>
    scenario('ab ac ad', async ([a, , , d]) => {
      const counts = answerWith(d, ({ nonce }) => script(d, nonce))
      expect(await reasonsOf(a)).toEqual(['d invalid'])
      expect(a.tracker.rejected).toEqual({ [`ROLLCALL_FRAME_${code}`]: 1 })
      await a.net.run(100)
      expect(counts.ended).toBe(1)
    }),
  )

  test('is stopped by the first node on the way', () =>
    scenario('ab bc cd', async ([a, b, c, d]) => {
      answerWith(d, () => endless(page(pageBytes)))
      expect(await reasonsOf(a)).toEqual(['d unreachable'])
      expect([a, b, c].map(({ tracker }) => tracker.rejected)).toEqual([{}, {}, { ROLLCALL_FRAME_LIMIT: 1 }])
    }))

  test('that never comes ends with the timeout, also on the nodes between', () =>
    scenario('ab bc cd', async ([a, , , d]) => {
      const counts = answerWith(d, () => [page(pageBytes)])
      expect(await reasonsOf(a)).toEqual(['d timeout'])
      await a.net.run(d.options.syncTimeoutMs)
      expect(counts.ended).toBe(1)
    }))

  test.each(['signs it itself', 'repeats an old answer', 'changes it'])(
    'of a relay that %s is not believed',
    (lie) =>
      scenario('ab bc cd', async ([a, , c, d]) => {
        const [old] = (await a.net.settle(request(c, d))) as [ViewMessage & { kind: 'page' }]
        const [own] = (await a.net.settle(request(d, c))) as [ViewMessage & { kind: 'page' }]
        const changed = Buffer.from(
          Buffer.from(old.bytes).toString().replace('"frozen":false', '"frozen":true'),
        )
        answerWith(c, ({ nonce, path }) => {
          if (path.length === 0) return signed(c, nonce, own.bytes)
          if (lie === 'changes it') return [{ kind: 'page', bytes: changed }, signed(d, nonce, old.bytes)[1]!]
          return lie === 'signs it itself' ? signed(c, nonce, old.bytes) : signed(d, 'nonce', old.bytes)
        })
        expect(await reasonsOf(a)).toEqual(['d invalid'])
        expect(a.tracker.rejected).toEqual({ ROLLCALL_FRAME_INVALID: 1 })
      }),
  )

  test('of one relay does not hide a node that another one reaches', () =>
    scenario('ab ac bd cd', async ([a, b, c]) => {
      const [own] = (await a.net.settle(request(a, b))) as [ViewMessage & { kind: 'page' }]
      a.net.setFaults(a, c, { delayMs: [50, 50] })
      let dropped = 0
      answerWith(b, ({ nonce, path }) => {
        dropped += path.length
        return path.length === 0 ? signed(b, nonce, own.bytes) : []
      })
      expect([await reasonsOf(a), dropped]).toEqual([[], 1])
    }))

  test('cannot make a node ask for many invented neighbours', () =>
    scenario('ab ac ad', async ([a, b]) => {
      b.transport.neighbours = () => [a.id, ...Array.from({ length: 5_000 }, (_, at) => `invented-${at}`)]
      const before = a.net.traffic.view.messages
      expect(await reasonsOf(a)).toEqual([])
      expect(a.net.traffic.view.messages - before).toBeLessThan(100)
    }))
})

describe('a hostile asker', () => {
  /** Sends requests one after the other, and returns the last word of each answer. */
  async function flood(from: SimNode, to: SimNode, path: readonly string[] = []): Promise<string[]> {
    const words: string[] = []
    for (let count = 0; count < 60; count++) {
      const last = (await from.net.settle(request(from, to, path))).at(-1)
      words.push(last?.kind === 'refusal' ? last.reason : String(last?.kind))
    }
    return words
  }

  test('is refused after a burst, and other neighbours still get answers', () =>
    scenario('ab bc cd', async ([a, b, c]) => {
      const words = await flood(c, b)
      expect(words.slice(0, 15)).toEqual(Array<string>(15).fill('signature'))
      expect(words.filter((word) => word === 'busy').length).toBeGreaterThan(30)
      expect((await survey(a)).views.map(({ name }) => name)).toContain('b')
    }))

  test('cannot make a node pass on requests without limit', () =>
    scenario('ab bc cd', async ([a, b]) => {
      const words = await flood(a, b, ['nobody'])
      expect([words[0], words.includes('busy')]).toEqual(['unreachable', true])
    }))

  test('cannot keep more than 48 streams open, and none for long', () =>
    scenario('ab bc cd', async ([a, b]) => {
      let ended = 0
      for (let count = 0; count < 60; count++) {
        void openView(a, b)
          .then((channel) => channel.messages[Symbol.asyncIterator]().next())
          .catch(() => ended++)
      }
      await a.net.run(1_000)
      expect(ended).toBe(12)
      await a.net.run(b.options.syncTimeoutMs)
      expect([ended, await reasonsOf(a)]).toEqual([60, []])
    }))

  test.each([
    ['a circle', { path: ['c-1', 'b-1', 'c-1'] }, 'INVALID'],
    ['a long path', { path: Array.from({ length: 9 }, (_, at) => `node-${at}`) }, 'LIMIT'],
    ['a huge view', { maxBytes: maxViewBytes + 1 }, 'LIMIT'],
    ['a nonce with a line break', { nonce: 'a\nb' }, 'INVALID'],
  ])('is reported if it asks for %s', (_, fields, code) =>
    scenario('ab bc cd', async ([a, b]) => {
      const channel = await a.net.settle(openView(a, b))
      const message = { kind: 'request', nonce: 'n', path: [], maxBytes: maxViewBytes, ...fields } as const
      await channel.send(encodeViewMessage(message))
      await a.net.run(100)
      expect([b.tracker.rejected, a.net.traffic.view.messages]).toEqual([
        { [`ROLLCALL_FRAME_${code}`]: 1 },
        1,
      ])
    }),
  )
})
