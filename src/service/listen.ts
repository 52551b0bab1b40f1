import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { Server } from 'node:http'
import { createServer, isIP, SocketAddress, type AddressInfo, type Server as Listener } from 'node:net'
import { adoptingServer } from '../base/adopting-server.ts'
import { http } from '../base/node-http.ts'
import { isLoopback } from '../base/this-host.ts'
import { hostsIn } from '../registry/definition/local-addresses.ts'
import { markAsReachedLikeNode } from '../registry/registration/server-address.ts'
import type { Registry } from '../registry/registry.ts'

/** A new HTTP server, and the way to make it listen. */
export interface Unbound {
  readonly server: Server
  /** Rejects with the error of the system. A simulated server listens already. */
  readonly listen?: (port: number) => Promise<unknown>
}

/** Debian gives the name of the host the second address. */
const LOOPBACK = ['127.0.0.1', '127.0.1.1', '::1']
/** A machine may lack one version of IP, and an advertised address may be that of another machine. */
const NO_SUCH_ADDRESS = ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EPROTONOSUPPORT']
/** A port that is free at one address is rarely in use at another. */
const FREE_PORT_ATTEMPTS = 10

/** Returns a server for `host`. Without one, the server is open to the networks that can reach its node. */
export function serverFor({ tracker, internals: { local } }: Registry, host: string | undefined): Unbound {
  if (host !== undefined) return serverAt(host)
  const { isOnAllInterfaces = false, listenHosts = [] } = local.transport
  if (isOnAllInterfaces) return serverAt(undefined)
  const hosts = hostsIn(tracker.addresses)
  const first = listenHosts.find((each) => !isLoopback(each))
  if (first === undefined && hosts.every(isLoopback))
    return serverAt(hosts.find((each) => isIP(each) !== 0) ?? '127.0.0.1')
  // `advertise` may name another interface of this machine, and callers then go there.
  return serverAtEach(first ?? '127.0.0.1', [...LOOPBACK, ...listenHosts], hosts)
}

/** A name that does not resolve here may be meant for other machines. */
async function addressesOf(hosts: readonly string[]): Promise<string[]> {
  const found = await Promise.all(hosts.map((host) => lookup(host, { all: true }).catch(() => [])))
  return found.flat().flatMap(({ address }) => (address === '0.0.0.0' || address === '::' ? [] : address))
}

/** Without `host`, on all interfaces. */
function serverAt(host: string | undefined): Unbound {
  const server = http().createServer()
  return { server, listen: (port) => bind(server, host, port, port === 0) }
}

/** A socket listens at one address or at all. So the server listens at `host`, and the other addresses get a socket with the same port. */
function serverAtEach(host: string, others: readonly string[], advertised: readonly string[]): Unbound {
  const listeners: Listener[] = []
  const server = adoptingServer(() => closeAll(listeners.splice(0)))
  markAsReachedLikeNode(server)

  async function bindAll(wanted: number): Promise<void> {
    const [main, ...further] = await distinctAddresses([host, ...others, ...(await addressesOf(advertised))])
    let port = wanted
    for (const address of further) {
      // The options of `node:http`. Only the server itself keeps the process running, so that its `unref` works.
      const listener = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => server.adopt(socket))
      try {
        await bind(listener, address, port, wanted === 0)
      } catch (error) {
        if (NO_SUCH_ADDRESS.includes(codeOf(error))) continue
        throw error
      }
      listeners.push(listener.unref().on('error', (error) => server.emit('error', error)))
      port = (listener.address() as AddressInfo).port
    }
    // Last, because a server that has listened would emit `close` before another attempt.
    await bind(server, main, port, wanted === 0)
  }

  async function listen(port: number, attempt = 1): Promise<void> {
    try {
      await bindAll(port)
    } catch (error) {
      // They stay open during the next attempt, so that the system offers another port.
      const failed = listeners.splice(0)
      try {
        if (port !== 0 || codeOf(error) !== 'EADDRINUSE' || attempt === FREE_PORT_ATTEMPTS) throw error
        await listen(port, attempt + 1)
      } finally {
        closeAll(failed)
      }
    }
  }
  return { server, listen }
}

/** @param exclusive - for a free port. Otherwise all workers of `node:cluster` or pm2 would get the same, even those of different services */
const bind = (
  server: Listener,
  host: string | undefined,
  port: number,
  exclusive: boolean,
): Promise<unknown> => once(server.listen({ port, host, exclusive }), 'listening')

/** The IP addresses of the hosts, in order. Two names or spellings may stand for one address, which can be bound only once. */
async function distinctAddresses(hosts: readonly string[]): Promise<string[]> {
  const addresses = new Map<string, string>()
  for (const { address, family } of await Promise.all(hosts.map((host) => lookup(host))))
    addresses.getOrInsert(
      new SocketAddress({ address, family: family === 6 ? 'ipv6' : 'ipv4' }).address,
      address,
    )
  return [...addresses.values()]
}

function closeAll(listeners: readonly Listener[]): void {
  for (const listener of listeners) listener.close()
}

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? ''
