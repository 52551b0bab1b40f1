import type { NodeId } from '../core/frame.ts'
import type { Registry } from '../registry/registry.ts'
import { REGISTRY_EVENTS, type RegistryEvents } from '../registry/api/events.ts'
import { TRACKER_EVENTS, type TrackerEvents } from '../tracker/types.ts'

/** All events of a node: those of its registry and its tracker. Without `audit`, which repeats them. */
export interface NodeEvents extends Omit<RegistryEvents, 'audit'>, TrackerEvents {}

export type NodeEventName = keyof NodeEvents

const OF_REGISTRY = REGISTRY_EVENTS.filter((name) => name !== 'audit')

export const NODE_EVENTS: readonly NodeEventName[] = [...OF_REGISTRY, ...TRACKER_EVENTS]

export interface RecordedEvent<Name extends NodeEventName = NodeEventName> {
  /** Virtual ms. */
  readonly atMs: number
  readonly name: Name
  readonly payload: NodeEvents[Name]
  /** The node that the event is about, if any. */
  readonly about: NodeId | undefined
}

/** Calls back for these events of a registry and its tracker. */
export function recordEvents(
  registry: Registry,
  names: readonly NodeEventName[],
  record: (event: Omit<RecordedEvent, 'atMs'>) => void,
): void {
  const recordAs =
    <Name extends NodeEventName>(name: Name) =>
    (...payload: NodeEvents[Name]): void =>
      record({ name, payload, about: subjectOf(payload) })
  for (const name of OF_REGISTRY) if (names.includes(name)) registry.on(name, recordAs(name))
  for (const name of TRACKER_EVENTS) if (names.includes(name)) registry.tracker.on(name, recordAs(name))
}

/** Finds the node that an event is about: `instance.node`, `node`, `older`, `from` or `where`. */
function subjectOf([payload]: readonly unknown[]): NodeId | undefined {
  if (typeof payload !== 'object' || payload === null) return undefined
  const { instance, node, older, from, where } = payload as {
    instance?: { node?: unknown }
    node?: unknown
    older?: unknown
    from?: unknown
    where?: unknown
  }
  const info = node ?? older
  const id = typeof info === 'object' && info !== null && 'id' in info ? info.id : info
  const subject = instance?.node ?? id ?? from ?? where
  return typeof subject === 'string' ? subject : undefined
}
