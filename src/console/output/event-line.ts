import { printable } from './table.ts'
import { printTime } from './views.ts'
import { isRecord } from '../../base/validation.ts'

/** An event of the registry or its tracker, as plain JSON. */
export interface LiveEvent {
  readonly event: string
  /** Ms since the epoch. */
  readonly at: number
  /** The payload, by field name. */
  readonly data: Readonly<Record<string, unknown>>
}

type Data = Readonly<Record<string, unknown>>

const GREEN = 32
const YELLOW = 33
const RED = 31

const COLOURS: Readonly<Record<string, number>> = {
  service_up: GREEN,
  node_up: GREEN,
  node_recovered: GREEN,
  restored: GREEN,
  isolation_ended: GREEN,
  service_down: RED,
  node_down: RED,
  node_dead: RED,
  degraded: RED,
  isolated: RED,
}

/** An instance or a node that goes for one of these reasons is no fault. */
const PLANNED_ENDS: readonly unknown[] = ['unregistered', 'drained', 'left', 'replaced']

const colourOf = (event: string, data: Data): number =>
  Object.hasOwn(COLOURS, event) && !PLANNED_ENDS.includes(data['reason'])
    ? (COLOURS[event] ?? YELLOW)
    : YELLOW

/** The length of the longest event name. It aligns the text after the name. */
const NAME_WIDTH = 'service_rejected'.length

/** Formats an event as one line: time, name and payload. Unknown events of later versions are shown too. */
export function printEvent({ event, at, data }: LiveEvent, hasColours: boolean): string {
  const name = printable(event).padEnd(NAME_WIDTH)
  const label = hasColours ? `\x1b[${colourOf(event, data)}m${name}\x1b[39m` : name
  const parts = Object.entries(data)
    .map(([field, value]) => printField(field, value))
    .filter((part) => part !== '')
  return `${printTime(at)}  ${label}  ${printable(parts.join(', '))}`
}

function printField(field: string, value: unknown): string {
  if (!isRecord(value)) return typeof value === 'string' ? value : `${field} ${JSON.stringify(value)}`
  switch (field) {
    case 'instance':
      return printInstance(value)
    case 'lever':
      return `${text(value, 'kind')} ${text(value, 'id')} (${text(value, 'reason')})`
    case 'previous':
      return `was ${text(value, 'state')}`
    case 'node':
    case 'by':
    case 'older':
    case 'newer':
      return `${text(value, 'name')} (${text(value, 'id')})`
    case 'error':
      return `${text(value, 'message')} (${text(value, 'code')})`
    default:
      return `${field} ${JSON.stringify(value)}`
  }
}

const printInstance = (instance: Data): string =>
  `${text(instance, 'name')} ${text(instance, 'version')} on ${text(instance, 'nodeName') || text(instance, 'node')}, ${text(instance, 'state')}`

function text(data: Data, field: string): string {
  const value = data[field]
  return typeof value === 'string' ? value : ''
}
