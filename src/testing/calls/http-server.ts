import type { IncomingMessage, Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { adoptingServer, type AdoptingServer } from '../../base/adopting-server.ts'
import { RollcallError } from '../../base/errors.ts'
import type { SimulatedHttp } from '../../base/simulated-http.ts'
import { endpointOf } from '../../registry/definition/address.ts'
import type { Host } from '../memory/network.ts'
import type { VirtualClock } from '../virtual-clock.ts'
import { HttpConnection } from './http-connection.ts'
import { Pipe } from './pipe.ts'
import { addServer } from './server.ts'

/** What `serve` uses in place of sockets, for a node on this clock. */
export const simulatedHttp = (host: Host, clock: VirtualClock): SimulatedHttp => ({
  createServer(given) {
    clock.waitForImmediates()
    const { server, url } = listeningServer(host)
    // Callers would look for any other host on the real network.
    return { server, address: url.origin + (endpointOf(given)?.path ?? '') }
  },
  refuseRealServer() {
    const cure = 'Give serve a request listener, such as app.routing of Fastify, or use serveInMemory'
    const message = `The handler is a server on a real socket, which cannot follow the virtual time of its registry. ${cure}`
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', message)
  },
})

/** A real server of `node:http`, whose connections come from the simulated network. */
function listeningServer(host: Host): { readonly server: Server; readonly url: URL } {
  let isOpen = true
  const server = adoptingServer(() => (isOpen = false))
  const adopt = adopter(server, host)
  const ipOf = ipAddresses(host)
  const url = addServer(host, (socket, caller) => {
    if (!isOpen) return undefined
    const [near, far] = Pipe.pair(host)
    far.remoteAddress = ipOf(caller)
    // A process that stalls learns of the connection later.
    host.process.clock.setTimer(() => adopt(far), 0)
    return new HttpConnection(socket, host, near, far)
  })
  const address: AddressInfo = { address: url.hostname, port: Number(url.port), family: 'IPv4' }
  const close = server.close.bind(server)
  Object.defineProperties(server, {
    listening: { get: () => isOpen },
    address: { value: () => (isOpen ? address : null) },
    // Node would tell the callback that a server without a socket is not running.
    close: { value: (callback?: () => void) => (callback ? close().once('close', callback) : close()) },
  })
  // At this event, Node begins to track which connections are idle.
  server.emit('listening')
  return { server, url }
}

/**
 * Returns a function that gives a connection to the server. A crash destroys the connection, because its native parser would keep
 * the whole simulation in memory. No code of a crashed process may run, so the listeners of the handler are removed first.
 */
function adopter(server: AdoptingServer, host: Host): (pipe: Pipe) => void {
  const latest = new WeakMap<object, IncomingMessage>()
  server.on('request', (request) => latest.set(request.socket, request))
  return (pipe) => {
    server.adopt(pipe)
    const ofServer = pipe.listeners('close') as (() => void)[]
    const onStop = (): void => {
      if (!host.hasCrashed) return
      latest.get(pipe)?.removeAllListeners()
      pipe.removeAllListeners('close')
      for (const listener of ofServer) pipe.once('close', listener)
      pipe.destroy()
    }
    host.onStop.add(onStop)
    pipe.once('close', () => host.onStop.delete(onStop))
  }
}

/** Gives each caller an IP address of the range that is reserved for tests of networks. */
function ipAddresses({ process }: Host): (caller: string) => string {
  const known = new Map([[process.address, '127.0.0.1']])
  return (caller) => known.getOrInsert(caller, `198.18.${known.size >> 8}.${known.size & 255}`)
}
