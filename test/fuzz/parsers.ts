import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import { readBody } from '../../src/http/requests/body.ts'
import { readQueryString } from '../../src/http/requests/query-string.ts'
import { WantedBuckets } from '../../src/pubsub/buckets.ts'
import { draftOf, endOfRecord, readRecord, writeRecord } from '../../src/pubsub/records.ts'
import { FramedChannel } from '../../src/transports/libp2p/channels/framed-channel.ts'
import { decodeGossip } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { decodeProbeMessage } from '../../src/wire/probe-message.ts'
import { decodePubSubMessage, encodePubSubMessage } from '../../src/wire/pubsub-message.ts'
import { decodeSyncMessage } from '../../src/wire/sync-message.ts'
import { decodeViewMessage } from '../../src/wire/view-message.ts'
import { messagesOf } from './messages.ts'
import { examineView, SAMPLE_VIEW } from './views.ts'

/** A parser of untrusted bytes. */
export interface Target {
  /** Valid inputs. */
  readonly inputs: readonly Uint8Array[]
  /** May throw only a `RollcallError`. */
  readonly read: (bytes: Uint8Array) => unknown
}

const { gossip, sync, probe, view } = messagesOf('b')
const text = (value: string): Uint8Array => Buffer.from(value)

/** All parsers, by name. */
export const PARSERS: Readonly<Record<string, Target>> = {
  gossip: { inputs: gossip, read: (bytes) => decodeGossip(bytes, WIRE_LIMITS) },
  sync: { inputs: sync, read: (bytes) => decodeSyncMessage(bytes, WIRE_LIMITS) },
  probe: { inputs: probe, read: decodeProbeMessage },
  view: { inputs: view, read: decodeViewMessage },
  pubsub: {
    inputs: [
      publishedPiece(),
      encodePubSubMessage({
        $case: 'hint',
        value: { all: false, added: [7, 300], removed: [9], version: 2 },
      }),
    ],
    read: readPublished,
  },
  findings: { inputs: [SAMPLE_VIEW], read: examineView },
  framing: { inputs: [framed(sync), framed(probe)], read: readFrames },
  query: {
    inputs: [text('name=payments&version=%7E%3E+2.0&zone=eu'), text('limit=10&&name=gr%C3%B6%C3%9Fe')],
    read: (bytes) =>
      readQueryString(Buffer.from(bytes).toString('latin1'), ['name', 'version', 'zone', 'limit']),
  },
  body: {
    inputs: [text('{"name":"payments","version":"1.0.0","metadata":{"tags":["eu",1e3,null]}}')],
    read: (bytes) => {
      const headers = { 'content-type': 'application/json', 'transfer-encoding': 'chunked' }
      const request = Object.assign(Readable.from([Buffer.from(bytes)]), { headers })
      return readBody(request as unknown as IncomingMessage, 100_000, () => undefined)
    },
  },
}

function publishedPiece(): Uint8Array {
  const records = Buffer.alloc(1_000)
  const drafts = [{ text: 'größe' }, Buffer.of(1, 2)].map((payload) => draftOf('room', 'message', payload))
  const data = records.subarray(
    0,
    drafts.reduce((at, draft) => writeRecord(draft, records, at), 0),
  )
  return encodePubSubMessage({
    $case: 'piece',
    value: { first: 7, data, more: false, ask: true },
  })
}

function readPublished(bytes: Uint8Array): void {
  const message = decodePubSubMessage(bytes)
  if (message?.$case === 'hint') new WantedBuckets().apply(message.value)
  const records = Buffer.from(message?.$case === 'piece' ? message.value.data : [])
  for (let at = 0, end; at < records.length; at = end) {
    end = endOfRecord(records, at)
    JSON.parse(readRecord(records, at, 'b', { mayWant: () => true, has: () => true })!.json)
  }
}

/** Messages in the format of a stream: each one follows its length, and the end mark comes last. */
function framed(messages: readonly Uint8Array[]): Uint8Array {
  const lengthOf = (length: number): Uint8Array => {
    const header = Buffer.alloc(4)
    header.writeUInt32BE(length)
    return header
  }
  return Buffer.concat([
    ...messages.flatMap((message) => [lengthOf(message.length), message]),
    lengthOf(0xffff_ffff),
  ])
}

async function readFrames(bytes: Uint8Array): Promise<void> {
  const stream = {
    write: () => Promise.resolve(),
    chunks: Readable.from([bytes.subarray(0, 7), bytes.subarray(7)])[
      Symbol.asyncIterator
    ]() as AsyncIterator<Uint8Array>,
    closeWrite: () => Promise.resolve(),
    abort: () => undefined,
  }
  const channel = new FramedChannel(stream, { maxMessageBytes: WIRE_LIMITS.maxChunkBytes, stallMs: 1_000 })
  for await (const message of channel.messages)
    if (message.length > bytes.length) throw new Error('bytes from nowhere')
  await channel.close()
}
