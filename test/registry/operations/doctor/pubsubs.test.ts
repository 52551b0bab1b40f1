import { expect, test } from 'vitest'
import type { PubSubStatus } from '../../../../src/index.ts'
import { cluster, simulate, type SimNode } from '../../../../src/testing/index.ts'
import { listen, TOPIC, type Listening } from '../../../pubsub/members.ts'
import { reportLoss } from '../journal/report-loss.ts'
import { examine, expectOnly, summariesOf } from './examined.ts'

const ask = (node: SimNode, name?: string): Promise<readonly PubSubStatus[]> =>
  node.net.settle(node.registry.pubsubs(name))

/** `a` and `b` are members of `chat`, and `c` is no member. */
const withChat = (body: (a: Listening, b: Listening, c: SimNode) => Promise<void>): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b, c] = await cluster(3, { net })
    const members = [a!, b!].map((node) => listen(node, { name: 'chat', maxQueueBytes: 100_000 }))
    await net.settle(Promise.all(members.map(({ pubsub }) => pubsub.whenReady())))
    await net.run(5_000)
    await body(members[0]!, members[1]!, c!)
  })

async function publish({ pubsub, node }: Listening, count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    pubsub.publish(TOPIC, new Uint8Array(10_000))
    await node.net.run(10)
  }
}

test('a node that is no member lists each name with its members', () =>
  withChat(async (a, b, c) => {
    listen(b.node, { name: '__proto__', publishOnly: true })
    await publish(a, 1)
    await c.net.run(5_000)
    const pubsubs = await ask(c)
    const well = {
      unknown: null,
      behind: false,
      waiting: 0,
      waitingBytes: 0,
      behindMs: 0,
      dropped: 0,
      lost: 0,
    }
    expect(pubsubs).toMatchObject([
      {
        name: '__proto__',
        members: [{ ...well, nodeName: 'b', publishOnly: true, streams: 0, senders: [] }],
      },
      {
        name: 'chat',
        complete: true,
        losses: [],
        members: [
          { ...well, node: a.node.id, nodeName: 'a', publishOnly: false, sockets: 0, streams: 1 },
          { ...well, nodeName: 'b' },
        ],
      },
    ])
    expect(pubsubs[1]?.members[1]?.senders).toContainEqual(
      expect.objectContaining({ node: a.node.id, way: 'stream' }),
    )
    expect(Object.isFrozen(pubsubs[1]?.members[0])).toBe(true)
    expect((await ask(b.node, 'chat')).map(({ members }) => members.length)).toEqual([2])
    expect(await ask(c, 'other')).toEqual([])
    expect(summariesOf(await examine(c))).toEqual([])

    await c.net.settle(b.node.close())
    await c.net.run(3_000)
    expect(await ask(c)).toMatchObject([{ name: 'chat', complete: true, members: [{ nodeName: 'a' }] }])
  }))

test('the senders tell what waits for a member that hangs, and the doctor names it', () =>
  withChat(async (a, b, c) => {
    b.node.stall(25_000)
    await publish(a, 3)
    await c.net.run(6_000)
    const [chat] = await ask(c)
    expect(chat).toMatchObject({
      complete: false,
      members: [
        { nodeName: 'a', behind: false },
        {
          nodeName: 'b',
          behind: true,
          waiting: 3,
          dropped: 0,
          lost: null,
          unknown: 'no node that answered can reach it',
        },
      ],
    })
    expect(chat?.members[1]?.waitingBytes).toBeGreaterThanOrEqual(30_000)
    const { findings } = await examine(c)
    expect(findings.filter(({ code }) => code.startsWith('pubsub'))).toMatchObject([
      {
        code: 'pubsub-behind',
        severity: 'warning',
        summary: 'b is behind with the messages of the pubsub chat',
        evidence: [
          expect.stringMatching(/^a holds 3 messages of chat for it \(\d+ bytes\), the oldest for 9\.\d s$/),
        ],
        nodes: [b.node.id],
        runbook: 'lost-messages',
      },
    ])
    await c.net.run(15_000)
    expect(summariesOf(await examine(c)).join()).not.toContain('pubsub')
  }))

test('an overflow shows in both journals and in the answer, and for 10 minutes at the doctor', () =>
  withChat(async (a, b, c) => {
    b.node.stall(900)
    await publish(a, 80)
    await c.net.run(10_000)
    const lost = 80 - b.messages.length
    expect(lost).toBeGreaterThan(0)
    const countIn = ({ node }: Listening, kind: string): unknown[] =>
      node.registry.history().flatMap((record) => (record.kind === kind ? record.count : []))
    const { dropped } = a.node.registry.diagnostics().pubsub
    expect([countIn(a, 'messages_dropped'), countIn(b, 'messages_lost')]).toEqual([[dropped], [lost]])
    expect((await ask(c))[0]?.members).toMatchObject([
      { dropped: 0, lost: 0 },
      { dropped, lost, waiting: 0 },
    ])
    expect(expectOnly(await examine(c), 'pubsub-losses')).toMatchObject({
      severity: 'warning',
      summary: 'The pubsub chat has lost messages',
      evidence: [
        expect.stringMatching(`^1\\d\\.\\d s ago, a dropped ${dropped} messages of the pubsub chat for b`),
        expect.stringContaining(`b missed ${lost} messages of the pubsub chat from a`),
      ],
      nodes: [a.node.id, b.node.id],
      runbook: 'lost-messages',
    })

    await c.net.settle(a.node.close())
    await c.net.run(560_000)
    expect((await ask(c))[0]?.losses).toMatchObject([{ node: b.node.id, count: lost }])
    await c.net.run(40_000)
    expect(summariesOf(await examine(c)).join()).not.toContain('pubsub')
    expect(await ask(c)).toMatchObject([{ losses: [], members: [{ nodeName: 'b', lost }] }])
  }))

test('a gap of unknown size is only a note, and a pubsub without members still shows its losses', () =>
  withChat(async (a, b, c) => {
    reportLoss(a.node.registry, { name: 'jobs', side: 'receiver', reason: 'gap', count: 0 })
    expect(expectOnly(await examine(c), 'pubsub-losses')).toMatchObject({
      severity: 'info',
      summary: 'The pubsub jobs may have lost messages',
    })
    for (let count = 1; count <= 25; count++)
      reportLoss(b.node.registry, { name: 'jobs', node: `n${count}`, count })
    expect(expectOnly(await examine(c), 'pubsub-losses').severity).toBe('warning')
    const [jobs] = await ask(c, 'jobs')
    expect([jobs?.members, jobs?.losses.length, jobs?.losses[0]?.count]).toEqual([[], 20, 25])
  }))

test('calls in a loop are not refused by the members, and calls at the same time share one answer', () =>
  withChat(async (_a, _b, c) => {
    for (let n = 0; n < 40; n++) expect((await ask(c))[0]?.complete).toBe(true)
    const [first, second] = await c.net.settle(Promise.all([c.registry.pubsubs(), c.registry.pubsubs()]))
    expect(first).toBe(second)
    await expect(c.registry.pubsubs({} as never)).rejects.toThrow('The name of the pubsub')
    await expect(c.registry.pubsubs('chat', { timeoutMs: 5 })).rejects.toThrow('from 1000 to 600000')
  }))

test('a member that is cut off stays listed, and one that is proven dead does not', () =>
  withChat(async (a, b, c) => {
    a.node.crash()
    await c.net.run(3_000)
    c.net.isolate(b.node)
    await c.net.run(60_000)
    expect(await ask(c)).toMatchObject([
      { members: [{ nodeName: 'b', waiting: null, unknown: 'no node that answered can reach it' }] },
    ])
  }))

test('a member that asks stands among the others by its name', () =>
  withChat(async (_a, b) => {
    expect((await ask(b.node))[0]?.members.map(({ nodeName }) => nodeName)).toEqual(['a', 'b'])
  }))

test('each loss of a node ends by itself, and the largest comes first', () =>
  withChat(async (a, _b, c) => {
    for (const count of [1, 3, 2]) {
      reportLoss(a.node.registry, { name: `${count}`, count })
      await c.net.run(100_000)
    }
    const countsAfter = async (ms: number): Promise<unknown> => {
      await c.net.run(ms)
      return (await examine(a.node)).views[0]?.pubsubs.losses.map(({ count, forMs }) => [count, forMs])
    }
    expect(await countsAfter(0)).toEqual([
      [3, 0],
      [2, 0],
      [1, 0],
    ])
    expect(await countsAfter(310_000)).toEqual([
      [3, 0],
      [2, 0],
    ])
    expect(await countsAfter(100_000)).toEqual([[2, 0]])
  }))
