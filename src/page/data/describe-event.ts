import type { JournalRecord } from '../../registry/operations/journal/types.ts'
import type { Lever, LeverAuthor } from '../../registry/api/levers.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import { hostAndPort, nodeLabel, type Tone } from './format.ts'
import { describeLever, whereOf, type Known } from './lever-kinds.ts'
import { parseJson } from './parse-json.ts'
import { toneOfEvent } from './tones.ts'

/** One line of the event list. */
export interface EventLine {
  readonly name: string
  readonly tone: Tone
  /** The service, node or lever that the event is about. */
  readonly subject: string
  readonly detail: string
  /** The instance that the event is about. A record of the journal has no address. */
  readonly instance?: Pick<Instance, 'id' | 'name' | 'nodeName' | 'address'> | undefined
}

/** The fields of all payloads together. Each event has some of them. */
interface Payload {
  readonly instance?: Instance
  readonly previous?: Instance
  /** Only an id in `service_rejected`. */
  readonly node?: NodeInfo | string
  readonly older?: NodeInfo
  /** Id of the peer whose message was rejected. */
  readonly from?: string
  /** Address, path or node id with a problem. */
  readonly where?: string
  readonly message?: string
  readonly error?: { readonly message: string }
  readonly name?: string
  readonly reason?: string
  readonly silent?: number
  readonly known?: number
  readonly lever?: Lever
  /** The node that released the lever. */
  readonly by?: LeverAuthor
}

/**
 * Describes an event of the stream in words.
 *
 * @param data - the payload as JSON. Throws when it is not valid JSON.
 * @param getKnown - called only for a lever, to name the instance or the node that it has as an id.
 */
export function describeEvent(
  name: string,
  data: string,
  getKnown: () => Known = () => ({ services: [], nodes: [] }),
): EventLine {
  const payload = parseJson(data) as Payload
  const { lever, instance } = payload
  return {
    name,
    tone: toneOfEvent(name, payload.reason),
    subject: lever ? describeLever(lever, getKnown()) : subjectOf(payload),
    detail: lever ? leverDetailOf(lever, payload) : detailOf(name, payload),
    instance: instance && {
      id: instance.id,
      name: instance.name,
      nodeName: instance.nodeName,
      address: instance.address,
    },
  }
}

/** Describes a record of the journal. Its text names its subject. */
export const describeRecord = ({
  kind,
  reason,
  text,
  instance,
  service = '',
  nodeName,
}: JournalRecord): EventLine => ({
  name: kind,
  tone: toneOfEvent(kind, reason),
  subject: '',
  detail: text,
  instance:
    instance === undefined ? undefined : { id: instance, name: service, nodeName, address: undefined },
})

function subjectOf({ instance, node, older, name, from, where }: Payload): string {
  if (instance !== undefined) return `${instance.name} ${instance.version}`
  const subject = name ?? node ?? older ?? from ?? hostAndPort(where ?? '')
  return typeof subject === 'string' ? subject : nodeLabel(subject.id, subject.name)
}

function detailOf(name: string, payload: Payload): string {
  const { instance, previous, reason, silent, known, message, error } = payload
  if (name === 'reset') return 'earlier events may be missing'
  if (name === 'service_stale') return 'lookups return stale instances'
  if (name === 'name_conflict') return 'two nodes have this name'
  if (message !== undefined || error !== undefined) return message ?? error?.message ?? ''
  if (silent !== undefined && known !== undefined) return `${silent} of ${known} nodes are silent`
  const place = instance === undefined ? '' : `on ${nodeLabel(instance.node, instance.nodeName)}`
  if (instance !== undefined && previous !== undefined) return `${place}: ${changes(instance, previous)}`
  const more = reason ?? (name === 'service_up' ? instance?.state : undefined)
  return [place, more].filter(Boolean).join(', ')
}

/** `reason` says why the lever ended. Without one, it was pulled. */
function leverDetailOf(lever: Lever, { reason, by = lever.by }: Payload): string {
  const pulled = `lever ${lever.id}, pulled by ${nodeLabel(lever.by.id, lever.by.name)} ${whereOf(lever)}`
  if (reason === undefined) return `${pulled}: ${lever.reason}`
  if (reason === 'released') return `${pulled}, released by ${nodeLabel(by.id, by.name)}`
  return `${pulled}, ${reason}`
}

/** `state ready → draining, metadata`: shows text and numbers before and after, and other fields by name only. */
function changes(now: Instance, before: Instance): string {
  const fields = (Object.keys({ ...before, ...now }) as (keyof Instance)[]).filter(
    (field) => JSON.stringify(now[field]) !== JSON.stringify(before[field]),
  )
  const descriptions = fields.map((field) => {
    const [from, to] = [printShort(before[field]), printShort(now[field])]
    return from === undefined || to === undefined ? field : `${field} ${from} → ${to}`
  })
  return descriptions.join(', ')
}

/** Undefined for objects and arrays. */
function printShort(value: unknown): string | undefined {
  if (value === undefined) return 'none'
  return typeof value === 'string' || typeof value === 'number' ? String(value) : undefined
}
