import { RollcallError } from '../base/errors.ts'
import type { Tracker } from '../tracker/tracker.ts'
import { TRACKER_EVENTS } from '../tracker/types.ts'
import type { Registry } from './registry.ts'
import { REGISTRY_EVENTS, type RegistryEvents } from './api/events.ts'

/** Events that the console, HTTP and the command do not pass on: too frequent, or only of use inside the process. */
type LocalEvent = 'audit' | 'diff' | 'error' | 'close' | 'service_unhealthy' | 'service_probed'
const LOCAL_EVENTS: readonly string[] = [
  'audit',
  'diff',
  'error',
  'close',
  'service_unhealthy',
  'service_probed',
] satisfies LocalEvent[]

export type ForwardedEvent = Exclude<keyof RegistryEvents | (typeof TRACKER_EVENTS)[number], LocalEvent>

/** Events that the console, HTTP and the command pass on. */
export const FORWARDED_EVENTS = [...REGISTRY_EVENTS, ...TRACKER_EVENTS].filter(
  (event): event is ForwardedEvent => !LOCAL_EVENTS.includes(event),
)

type Payload = Readonly<Record<string, unknown>>

interface Source {
  on(event: string, listener: (payload: Payload) => void): unknown
  off(event: string, listener: (payload: Payload) => void): unknown
}

/**
 * Calls back for each of these events, with its payload in a form that JSON can represent. Returns a function that
 * ends it. A tracker has none of the events of a registry.
 */
export function onForwardedEvents(
  node: Registry | Tracker,
  events: readonly ForwardedEvent[],
  callback: (event: ForwardedEvent, payload: Payload) => void,
): () => void {
  const [tracker, registry] = 'tracker' in node ? [node.tracker, node] : [node]
  const subscriptions = events.flatMap((event) => {
    const isOfRegistry = (REGISTRY_EVENTS as readonly string[]).includes(event)
    // The type system cannot see that each event is fired by this source, with one object.
    const source = (isOfRegistry ? registry : tracker) as unknown as Source | undefined
    if (source === undefined) return []
    const listener = (payload: Payload): void => callback(event, withPlainError(payload))
    source.on(event, listener)
    return { source, event, listener }
  })
  return () => {
    for (const { source, event, listener } of subscriptions) source.off(event, listener)
  }
}

/** `JSON.stringify` would drop the message of an error. */
const withPlainError = (payload: Payload): Payload =>
  payload['error'] instanceof RollcallError
    ? { ...payload, error: { code: payload['error'].code, message: payload['error'].message } }
    : payload
