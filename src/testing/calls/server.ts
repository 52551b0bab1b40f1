import type { OpenSimulated } from '../../calls/http/connections.ts'
import type { Host } from '../memory/network.ts'
import { SimulatedPool } from './pool.ts'
import { Socket, type SocketOwner } from './socket.ts'

/** Takes the server's end of a new connection from the node at `caller`. Returns undefined to refuse it. */
export type Accept = (socket: Socket, caller: string) => SocketOwner | undefined

/** Lets the callers of a network connect to a server in this process. Returns its address, which only they can use. */
export function addServer(host: Host, accept: Accept): URL {
  const { servers } = host.network
  const url = new URL(`http://server-${servers.size + 1}.invalid:3000`)
  const { origin } = url
  servers.set(
    origin,
    (from: Host): OpenSimulated =>
      (options, events) =>
        new SimulatedPool(from, { origin, connect: () => connect(from, host, accept) }, options, events),
  )
  return url
}

function connect({ process, network }: Host, { process: target }: Host, accept: Accept): Socket {
  const { settings } = network
  let isAccepted = false
  const [near, far] = Socket.pair(settings, process, {
    address: target.address,
    // The machine accepts a connection even while the process stalls.
    get clock() {
      return isAccepted ? target.clock : settings.clock
    },
    get state() {
      return target.state
    },
  })
  far.owner = {
    received() {
      const isReached = target.state === 'running' && !settings.rejects(process.address, target.address)
      far.owner = isReached ? accept(far, process.address) : undefined
      isAccepted = far.owner !== undefined
      if (isAccepted) far.send({ kind: 'accept' })
      else far.close()
    },
    reset: () => undefined,
  }
  near.send({ kind: 'connect' })
  return near
}
