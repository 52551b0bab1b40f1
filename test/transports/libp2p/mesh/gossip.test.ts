import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromMultihash } from '@libp2p/peer-id'
import { describe, expect, test } from 'vitest'
import { Gossip } from '../../../../src/transports/libp2p/mesh/gossip.ts'
import type { PubsubLike } from '../../../../src/transports/libp2p/stack/libp2p-node.ts'
import { bytes, delay } from '../harness.ts'

describe('gossip', () => {
  const open = { status: 'open', readStatus: 'readable', writeStatus: 'writable' }

  function gossipTo(outbound: object): Gossip {
    const pubsub = {
      streamsOutbound: new Map([['p', outbound]]),
      topicValidators: new Map(),
      removeEventListener: () => undefined,
    }
    return new Gossip(pubsub as unknown as PubsubLike, 'topic', 'self', 1_000, {
      message: () => true,
      oversized: () => undefined,
      subscriptionChanged: () => undefined,
    })
  }

  test.each([
    ['gossipsub 14, queued', { rawStream: { stream: open }, pushable: { readableLength: 1 } }],
    [
      'gossipsub 14, held by the window',
      { rawStream: { stream: { ...open, writableNeedsDrain: true } }, pushable: { readableLength: 0 } },
    ],
    ['gossipsub 17', { rawStream: { ...open, writableNeedsDrain: true } }],
  ])('a flush waits for unsent data until gossip stops: %s', async (_where, outbound) => {
    const gossip = gossipTo(outbound)
    let isFlushed = false
    const flushed = gossip.flush().then(() => (isFlushed = true))
    await delay(20)
    expect(isFlushed).toBe(false)
    gossip.stop(false)
    await flushed
  })

  test.each([
    ['nothing is queued', { rawStream: open, pushable: { readableLength: 0 } }],
    ['the stream is closed', { rawStream: { ...open, writeStatus: 'closed', writableNeedsDrain: true } }],
  ])('a flush ends by itself when %s', async (_what, outbound) => {
    await gossipTo(outbound).flush()
  })

  test('messages above the size limit are neither sent nor accepted', async () => {
    const published: number[] = []
    const oversized: string[] = []
    const validators: PubsubLike['topicValidators'] = new Map()
    const pubsub = {
      topicValidators: validators,
      addEventListener: () => undefined,
      subscribe: () => undefined,
      publish: (_topic: string, data: Uint8Array) => Promise.resolve(published.push(data.length)),
    } as unknown as PubsubLike
    const received: number[] = []
    const gossip = new Gossip(pubsub, 'topic', 'self', 1_000, {
      message: (_author, _via, data) => received.push(data.length) > 0,
      oversized: (via, bytes) => oversized.push(`${via} ${String(bytes)}`),
      subscriptionChanged: () => undefined,
    })
    gossip.start()
    await gossip.publish(new Uint8Array(1_000))
    await gossip.publish(new Uint8Array(1_001))
    const validate = validators.get('topic')!
    const message = (size: number) => ({
      type: 'signed',
      from: { publicKey: {}, toString: () => 'author' },
      topic: 'topic',
      data: new Uint8Array(size),
    })
    expect([validate('via', message(1_000)), validate('via', message(1_001))]).toEqual(['accept', 'ignore'])
    expect(published).toEqual([1_000])
    expect(received).toEqual([1_000])
    expect(oversized).toEqual(['self 1001', 'via 1001'])
  })

  test('a message is dropped when its key is not the key of its author (GHSA-c3gv-825q-fvmp)', async () => {
    const [author, other] = [await generateKeyPair('RSA', 2_048), await generateKeyPair('RSA', 2_048)]
    const validators: PubsubLike['topicValidators'] = new Map()
    const pubsub = {
      topicValidators: validators,
      addEventListener: () => undefined,
      subscribe: () => undefined,
    }
    const gossip = new Gossip(pubsub as unknown as PubsubLike, 'topic', 'self', 1_000, {
      message: () => true,
      oversized: () => undefined,
      subscriptionChanged: () => undefined,
    })
    gossip.start()
    // The id in a message does not contain an RSA key.
    const from = peerIdFromMultihash(author.publicKey.toMultihash())
    const validate = ({ publicKey }: typeof author) =>
      validators.get('topic')!('via', {
        type: 'signed',
        topic: 'topic',
        data: bytes('x'),
        from,
        key: publicKey,
      })
    expect([validate(author), validate(other)]).toEqual(['accept', 'ignore'])
  })
})
