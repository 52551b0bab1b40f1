import { keyOfVersion, sharedByCopies } from '../../base/copies.ts'
import { monitorOf } from './monitor-of.ts'
import type { MonitorState } from './monitor-state.ts'
import { monitorState } from './monitor.ts'

/** The connection to which a listener sends its messages. */
const connections = sharedByCopies(keyOfVersion('listeners'), () => new WeakMap<object, object>())

/** Makes each later subscription of this listener end with the connection. Returns the listener. */
export function endingWith<Listener extends object>(connection: object, listener: Listener): Listener {
  connections.set(listener, connection)
  return listener
}

/** The monitors of a subscription. It ends when the first of them closes. Throws as `Monitor.of` for a wrong `until`. */
export function monitorsOfSubscription(listener: object, until: object | undefined): readonly MonitorState[] {
  return [...new Set([connections.get(listener), until])]
    .filter((source) => source !== undefined)
    .map((source) => monitorState(monitorOf(source)))
}
