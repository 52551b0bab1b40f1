import type { IncomingMessage } from 'node:http'

/** Bytes written to a connection at a time. */
export const CHUNK_BYTES = 16_384

/** Position in a stream of events. */
export interface EventId {
  /** Identifies the process and the counter that `number` belongs to. */
  readonly epoch: string
  readonly number: number
}

/** A position that no stream can continue from. */
const UNKNOWN: EventId = Object.freeze({ epoch: '', number: 0 })

/** The number is a whole number without a sign or leading zeros, as `formatEventId` writes it. */
const EVENT_ID = /^(.+):(0|[1-9]\d{0,15})$/su

/** Encodes one server-sent event. The data is always one line, because JSON escapes line breaks. */
export const encodeEvent = (event: string, id: EventId, data: object): Buffer =>
  Buffer.from(`event: ${event}\nid: ${formatEventId(id)}\ndata: ${JSON.stringify(data)}\n\n`)

/** `epoch:number`. Always one line: an epoch consists of node ids and numbers, which have no control characters. */
export const formatEventId = ({ epoch, number }: EventId): string => `${epoch}:${number}`

/** Parses the result of `formatEventId`. For any other text it returns a position that no stream can continue from. */
export function parseEventId(text: string): EventId {
  const [, epoch, digits] = EVENT_ID.exec(text) ?? []
  const number = Number(digits)
  return epoch !== undefined && Number.isSafeInteger(number) ? { epoch, number } : UNKNOWN
}

/**
 * The last event that a reconnecting client received: the header `Last-Event-ID`, or else the query parameter `lastEventId`.
 * The header has priority: after the first request, an `EventSource` sends both, and its URL never changes. Undefined: a new
 * client.
 */
export function lastEventId({
  headers,
  url = '',
}: Pick<IncomingMessage, 'headers' | 'url'>): EventId | undefined {
  const header = headers['last-event-id']
  // Node decodes headers as Latin-1, but browsers send this one as UTF-8.
  const fromHeader = header === undefined ? '' : Buffer.from(String(header), 'latin1').toString()
  const text = fromHeader || new URLSearchParams(/\?.*/.exec(url)?.[0]).get('lastEventId')
  return text ? parseEventId(text) : undefined
}
