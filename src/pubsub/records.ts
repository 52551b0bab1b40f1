import { isBytes } from '../base/realms.ts'
import { RollcallError } from '../base/errors.ts'
import { copyJson } from '../core/copy-json.ts'
import type { NodeId } from '../core/frame.ts'
import { invalid } from '../wire/check.ts'
import { WIRE_LIMITS } from '../wire/limits.ts'
import { bucketAt } from './buckets.ts'
import { NameReader, writeName } from './record-names.ts'
import type { Payload, PubSubMessage } from './types.ts'

// A record is one message as bytes. PROTOCOL.md describes it.

/** The longest payload: its JSON in UTF-8, or its bytes. */
export const MAX_PAYLOAD_BYTES = 4 * 1024 * 1024
/** Leaves room for the header, the topic and the event. */
export const MAX_RECORD_BYTES = MAX_PAYLOAD_BYTES + 1024
const HEADER_BYTES = 8
const names = new NameReader()

const LIMITS = {
  maxBytes: MAX_PAYLOAD_BYTES,
  maxDepth: WIRE_LIMITS.maxMetaDepth,
  omitsUndefined: true,
  callsToJson: true,
  isPayload: true,
}

/** A message that is checked, and ready to be written. */
export interface Draft {
  readonly topic: string
  readonly event: string
  /** The payload as JSON. For a payload of bytes, the word `Buffer` or `bytes`, which tells the receiver what class to create. */
  readonly body: string
  readonly bytes: Uint8Array | undefined
  /** An upper bound for the length of its record. It is cheaper to compute than `lengthOf`. */
  readonly mostBytes: number
}

/** Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_LIMIT_EXCEEDED`. */
export function draftOf(topic: string, event: string, payload: unknown): Draft {
  const bytes = ArrayBuffer.isView(payload) && isBytes(payload) ? payload : undefined
  const body = bytes
    ? Buffer.isBuffer(bytes)
      ? 'Buffer'
      : 'bytes'
    : JSON.stringify(copyJson(payload, LIMITS))
  // A UTF-16 unit takes at most 3 bytes, so short texts need no count.
  const size = bytes?.length ?? (body.length < 1024 ? 3 * body.length : Buffer.byteLength(body))
  if (size > MAX_PAYLOAD_BYTES)
    throw new RollcallError(
      'ROLLCALL_LIMIT_EXCEEDED',
      `payload has ${size} bytes, the limit is ${MAX_PAYLOAD_BYTES}`,
    )
  return { topic, event, body, bytes, mostBytes: HEADER_BYTES + 3 * (topic.length + event.length + 3) + size }
}

export const lengthOf = ({ topic, event, body, bytes }: Draft): number =>
  HEADER_BYTES + Buffer.byteLength(`${topic}\t${event}\t`) + Buffer.byteLength(body) + (bytes?.length ?? 0)

/** Returns where the record ends. */
export function writeRecord({ topic, event, body, bytes }: Draft, target: Buffer, at: number): number {
  const bodyAt = writeName(event, target, writeName(topic, target, at + HEADER_BYTES))
  const textEnd = bodyAt + target.write(body, bodyAt)
  target.writeUInt32BE(textEnd - at - HEADER_BYTES, at)
  target.writeUInt32BE(bytes?.length ?? 0, at + 4)
  if (bytes !== undefined) target.set(bytes, textEnd)
  return textEnd + (bytes?.length ?? 0)
}

/** Where the record at this place ends. Throws `ROLLCALL_FRAME_INVALID`. */
export function endOfRecord(records: Buffer, at: number): number {
  const start = at + HEADER_BYTES
  const end = start > records.length ? start : start + records.readUInt32BE(at) + records.readUInt32BE(at + 4)
  if (end > records.length) throw invalid('a published message is cut off')
  return end
}

export const bucketOfRecord = (records: Buffer, at: number): number => bucketAt(records, at + HEADER_BYTES)

/** Decodes a record whose end was checked, if its topic is wanted. Throws `ROLLCALL_FRAME_INVALID`. */
export function readRecord(
  records: Buffer,
  at: number,
  node: NodeId,
  wanted: { mayWant(bucket: number): boolean; has(topic: string): boolean },
): PubSubMessage | undefined {
  const topicAt = at + HEADER_BYTES
  const bucket = bucketOfRecord(records, at)
  if (!wanted.mayWant(bucket)) return undefined
  const textEnd = topicAt + records.readUInt32BE(at)
  const topic = names.read(records, topicAt, textEnd, bucket)
  if (!wanted.has(topic)) return undefined
  // The first byte of the event serves as its hash. A program has few event names, so that mostly tells them apart.
  const event = names.read(records, names.end, textEnd, records[names.end] ?? 0)
  const body = records.toString('utf8', names.end, textEnd)
  if (body !== 'Buffer' && body !== 'bytes') return new Message(topic, event, parse(body), node, body)
  // A copy, because a listener that keeps or changes the bytes must not keep or change the whole batch.
  const bytes = records.subarray(textEnd, textEnd + records.readUInt32BE(at + 4))
  return new Message(topic, event, body === 'Buffer' ? Buffer.from(bytes) : new Uint8Array(bytes), node)
}

function parse(json: string): Payload {
  try {
    return JSON.parse(json) as Payload
  } catch (error) {
    throw invalid('the payload of a published message is no JSON', error)
  }
}

class Message implements PubSubMessage {
  readonly topic: string
  readonly event: string
  readonly payload: Payload
  readonly node: NodeId
  /** The payload as JSON. Undefined for bytes. */
  readonly #body: string | undefined
  #json: string | undefined

  constructor(topic: string, event: string, payload: Payload, node: NodeId, body?: string) {
    this.topic = topic
    this.event = event
    this.payload = payload
    this.node = node
    this.#body = body
  }

  get json(): string {
    if (this.#json !== undefined) return this.#json
    const body = this.#body ?? `"${(this.payload as Uint8Array).toBase64()}"`
    this.#json = `{"topic":${JSON.stringify(this.topic)},"event":${JSON.stringify(this.event)},"payload":${body}}`
    return this.#json
  }
}
