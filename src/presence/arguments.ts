import { keyOfVersion, sharedByCopies } from '../base/copies.ts'
import { checkString } from '../tracker/arguments.ts'
import { Monitor } from '../tracker/monitors/monitor.ts'
import { argumentError, isRecord } from '../tracker/validation.ts'

const monitors = sharedByCopies(keyOfVersion('connections'), () => new WeakMap<object, Monitor>())

/** Returns the same monitor for each call with one connection. Throws as `Monitor.of`. */
export function monitorOf(connection: object): Monitor {
  if (connection instanceof Monitor) return connection
  const monitor = monitors.get(connection) ?? Monitor.of(connection)
  monitors.set(connection, monitor)
  return monitor
}

/** The other topics have the addresses of nodes, the services and the levers. No browser must get them. */
export const isUserTopic = (topic: string): boolean =>
  !topic.startsWith('$') && !topic.startsWith('rollcall/')

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
export function checkTopic(topic: string): void {
  checkString('topic', topic)
  if (isUserTopic(topic)) return
  throw argumentError('The topic', topic, 'topics that begin with $ or rollcall/ belong to the library')
}

/** Returns the meta. Throws `ROLLCALL_INVALID_META` unless it can hold a `phx_ref`. */
export function checkedMeta<Meta>(meta: Meta): Meta {
  if (isRecord(meta)) return meta
  throw argumentError('The meta', meta, 'must be an object', 'ROLLCALL_INVALID_META')
}
