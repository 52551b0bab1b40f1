import { isIPv6, type AddressInfo } from 'node:net'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import { keyOfAllVersions, sharedByCopies } from '../../../../base/copies.ts'
import { toError } from '../../../../base/errors.ts'
import { multiaddrOf, portsOf, type PortRange } from '../../addresses.ts'
import { changeListeners, serverOf, type Listener, type Transports } from './tcp-server.ts'

/** Receives the only address of a listener that cannot find out its others. */
type OnLoopbackOnly = (where: string, cause: string) => void

/**
 * Lets the listeners of libp2p's TCP transport take the first free port of a range, and never throw for their addresses.
 * No version ends this, up to @libp2p/tcp 11.0.37.
 *
 * @param ranges - libp2p must be told to listen at the first port of each
 */
export const withListeners = (
  create: Transports,
  ranges: readonly PortRange[],
  onLoopbackOnly: OnLoopbackOnly,
): Transports =>
  changeListeners(create, (listener) => {
    takeFirstFreePort(listener, ranges)
    keepAddresses(listener, onLoopbackOnly)
    notePort(listener)
  })

/** The ports on which the nodes of this thread listen. */
export const portsOfNodes = (): Set<number> =>
  sharedByCopies(keyOfAllVersions('ports-of-nodes'), () => new Set<number>())

function notePort(listener: Listener): void {
  const server = serverOf(listener)
  server?.on('listening', () => {
    const { port } = server.address() as AddressInfo
    portsOfNodes().add(port)
    server.once('close', () => portsOfNodes().delete(port))
  })
}

/** Only `listen` itself can tell whether a port is free: after a check, another worker could take it. */
function takeFirstFreePort(listener: Listener, ranges: readonly PortRange[]): void {
  const listen = listener.listen.bind(listener)
  listener.listen = async (first) => {
    const range = ranges.find((each) => multiaddr(multiaddrOf(each)).equals(first))
    if (range === undefined || range.lastPort === range.port) return listen(first)
    const { host, port, lastPort } = range
    // Each failed attempt leaves a callback behind. Node warns above ten.
    serverOf(listener)?.setMaxListeners(0)
    // Twice, because Linux may refuse both of two processes that ask for one port at the same moment.
    for (const each of [...portsOf(range), ...portsOf(range)]) {
      try {
        await listen(multiaddr(multiaddrOf({ host, port: each })))
        return
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
      }
    }
    throw new Error(`listen EADDRINUSE: address already in use ${host}:${String(port)}-${String(lastPort)}`)
  }
}

/**
 * A listener on all interfaces asks the system for them at every call, also from the timers of libp2p. That throws when the
 * process has no free file descriptor, or runs in a sandbox. Then the last answer holds.
 */
function keepAddresses(listener: Listener, onLoopbackOnly: OnLoopbackOnly): void {
  const getAddrs = listener.getAddrs.bind(listener)
  let last: Multiaddr[] | undefined
  listener.getAddrs = () => {
    try {
      const addresses = getAddrs()
      if (addresses.length > 0) last = addresses
      return addresses
    } catch (error) {
      if (last !== undefined) return last
      const server = serverOf(listener)
      if (server === undefined) throw error
      const { address, port } = server.address() as AddressInfo
      const loopback = multiaddrOf({ host: isIPv6(address) ? '::1' : '127.0.0.1', port })
      last = [multiaddr(loopback)]
      onLoopbackOnly(loopback, toError(error).message)
      return last
    }
  }
}
