import { keyOfVersion, sharedByCopies } from '../../base/copies.ts'
import { isConnected } from './connections.ts'
import { closeIfEnded } from './follow.ts'
import { Monitor, monitorState } from './monitor.ts'

const monitors = sharedByCopies(keyOfVersion('connections'), () => new WeakMap<object, Monitor>())

/** Returns the same monitor for each call with one connection, until it connects again. Throws as `Monitor.of`. */
export function monitorOf(connection: object): Monitor {
  if (connection instanceof Monitor) return connection
  const known = monitors.get(connection)
  if (known !== undefined) {
    closeIfEnded(monitorState(known))
    if (!known.closed || !isConnected(connection)) return known
  }
  const monitor = Monitor.of(connection)
  monitors.set(connection, monitor)
  return monitor
}
