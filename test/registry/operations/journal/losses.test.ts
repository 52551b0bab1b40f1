import { expect, test } from 'vitest'
import type { JournalRecord } from '../../../../src/index.ts'
import { cluster, simulate, type SimNode } from '../../../../src/testing/index.ts'
import { reportLoss } from './report-loss.ts'

const lossesOf = ({ registry }: SimNode): JournalRecord[] =>
  registry.history(undefined, { limit: 10_000 }).filter(({ kind }) => kind.startsWith('messages_'))

const withPair = (body: (a: SimNode, b: SimNode) => Promise<void> | void): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await cluster(2, { net })
    await body(a!, b!)
  })

test('a loss is in the journal at once, with its member and its reason', () =>
  withPair((a, b) => {
    reportLoss(a.registry, { node: b.id, count: 148 })
    reportLoss(a.registry, { node: b.id, side: 'receiver', reason: 'gap', count: 0 })
    reportLoss(a.registry, { reason: 'no-member' })
    expect(lossesOf(a)).toMatchObject([
      { kind: 'messages_dropped', pubsub: 'chat', node: b.id, nodeName: 'b', count: 148, reason: 'overflow' },
      { kind: 'messages_lost', node: b.id, count: 0, incarnation: b.registry.diagnostics().self.incarnation },
      { kind: 'messages_dropped', node: a.id, nodeName: 'a', count: 1 },
    ])
    expect(lossesOf(a).map(({ text }) => text)).toEqual([
      'a dropped 148 messages of the pubsub chat for b: more than maxQueueBytes waited',
      'a may have missed messages of the pubsub chat from b: the sender gave up, or was killed or cut off',
      'a dropped 1 message of the pubsub chat: they were for no member that was up',
    ])
    expect(a.registry.history('chat')).toEqual([])
    expect(a.registry.why('chat').before).toEqual([])
  }))

test('a loss that goes on gets one record a minute, and no message is left out of the count', () =>
  withPair(async (a, b) => {
    for (let second = 0; second < 150; second++) {
      for (let n = 0; n < 10; n++) reportLoss(a.registry, { node: b.id, count: 2 })
      await a.net.run(1_000)
    }
    expect(lossesOf(a).map(({ count }) => count)).toEqual([1_200, 1_200, 600])
    expect(lossesOf(a)[0]?.text).toContain('for b within 59.0 s')
  }))

test('losses for 200 members of 32 pubsubs share a few records', () =>
  withPair((a) => {
    for (let round = 0; round < 2; round++)
      for (let name = 0; name < 32; name++)
        for (let node = 0; node < 200; node++)
          reportLoss(a.registry, { name: `${name}`, node: `node-${node}` })
    const records = lossesOf(a)
    expect(records).toHaveLength(64)
    expect(records[0]).toMatchObject({ node: 'node-0', nodeName: '', count: 2 })
    expect(records[0]?.text).toContain('for node-0:')
    expect(records.reduce((sum, { count = 0 }) => sum + count, 0)).toBe(12_800)
  }))

test('losses do not push the verdicts about nodes out of the journal', () =>
  withPair((a) => {
    for (let name = 0; name < 10_000; name++) reportLoss(a.registry, { name: `${name}` })
    expect(lossesOf(a).length).toBeLessThan(400)
    expect(lossesOf(a).at(-1)?.pubsub).toBe('9999')
    expect(a.registry.history()[0]?.kind).toBe('node_up')
  }))
