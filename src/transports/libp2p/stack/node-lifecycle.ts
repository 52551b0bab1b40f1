import { isMainThread } from 'node:worker_threads'
import { isError } from '../../../base/realms.ts'
import { systemClock } from '../../../base/time/system.ts'
import { waitAtMost } from '../../../base/time/waits.ts'
import { wildcardHost } from '../../../base/this-host.ts'
import { cancelAddressUpdate } from './internals/components.ts'
import { portsOfNodes } from './internals/listeners.ts'
import type { NodeLike } from './libp2p-node.ts'

/** How long connections may take to close in order. After that they are aborted. */
const CLOSE_MS = 100
/** How long the node itself may take to stop. */
const STOP_MS = 1_000

/** Starts the node if it is not started. Rejects when it does not run afterwards. */
export async function startNode(node: NodeLike): Promise<void> {
  // Node would throw from `listen` in a later tick, which ends the process.
  if (isNetworkForbidden()) throw new Error('node --permission forbids the network: add --allow-net')
  if (!isStarted(node)) await node.start()
  if (!isStarted(node)) throw new Error(`the node is ${node.status}`)
}

/** A Node without the flag allows the network, although it denies this scope. */
function isNetworkForbidden(): boolean {
  const { permission } = process as Partial<NodeJS.Process>
  return permission?.has('net') === false && process.allowedNodeEnvironmentFlags.has('--allow-net')
}

/** A function, so that the compiler does not assume that the status stays the same during a start. */
function isStarted(node: NodeLike): boolean {
  return node.status === 'started'
}

/** Why the node did not start, and what to do. libp2p puts one error per address into a message, with stack traces. */
export function startFailure(error: unknown): string {
  const message = isError(error) ? error.message : String(error)
  const causes = [...message.matchAll(/^.*\b\w*Error: (.*)$/gm)].map(([, cause = '']) => cause)
  if (causes.length === 0) return `libp2p did not start: ${message}`
  return [...new Set(causes.map(listenFailure))].join('; ')
}

function listenFailure(cause: string): string {
  const [, code, host = '', port = ''] = /^listen (E[A-Z]+): .* (\S+):([\d-]+)$/.exec(cause) ?? []
  if (code === 'EADDRINUSE' && port.includes('-')) {
    return `all ports ${port} on ${host} are in use: widen the range in listen, or end a process that has one of them`
  }
  if (code === 'EADDRINUSE' && portsOfNodes().has(Number(port))) {
    return (
      `port ${port} on ${host} is in use by another node of this process: close that one first, or choose another port in listen. ` +
      'If your server reloads modules, keep one node on globalThis: see docs/frameworks.md'
    )
  }
  if (code === 'EADDRINUSE') {
    const first = Math.min(Number(port), 65_528)
    const cause = isMainThread
      ? 'For several workers on one host,'
      : 'This node runs in a worker thread, so another thread of this process may have the port. A server that reloads starts the new thread before the old one ends. Then'
    return (
      `port ${port} on ${host} is in use: choose another port in listen, or end the process that has it. ` +
      `${cause} give listen and join a range of ports, such as ${String(first)}-${String(first + 7)}`
    )
  }
  if (code === 'EACCES') {
    return `this process may not listen on port ${port}: choose a port above 1023 in listen`
  }
  if (code === 'EADDRNOTAVAIL') {
    return (
      `${host} is not an address of this machine: set listen to one that is, or to ${wildcardHost()}. ` +
      'The address that other nodes dial belongs in advertise'
    )
  }
  return `libp2p did not start: ${cause}`
}

/** Stops a node within about a second. Without the limits, a frozen peer could delay it for several seconds. */
export async function stopNode(node: NodeLike): Promise<void> {
  if (node.status !== 'started') return
  const connections = node.getConnections()
  await waitAtMost(systemClock, CLOSE_MS, Promise.all(connections.map((connection) => connection.close())))
  for (const connection of connections) connection.abort(new Error('the node is stopping'))
  await waitAtMost(systemClock, STOP_MS, Promise.resolve(node.stop()))
  cancelAddressUpdate(node)
}
