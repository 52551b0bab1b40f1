import { isIPv4, isIPv6, type AddressInfo, type Server } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { NodeId } from '../../core/frame.ts'
import { keyOfAllVersions } from '../../base/copies.ts'
import { RollcallError } from '../../base/errors.ts'
import { kindOf } from '../../base/this-host.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { Diff } from '../../tracker/types.ts'
import { hostsIn } from '../definition/local-addresses.ts'
import type { RegistrationHandle } from './handle.ts'

/** What the choice of a host depends on. */
interface Hosts {
  /** The hosts that this node advertises. */
  readonly own: readonly string[]
  /** The hosts that the other nodes advertise. */
  readonly others: readonly string[]
}

interface Choice {
  readonly host: string
  /** False if another host of this machine may turn out better, when a node on another machine is known. */
  readonly isFinal: boolean
}

/**
 * Chooses the host at which other nodes reach a server that is bound to `bound`. A server on all interfaces is reached as
 * its node is. Among several networks, such as those of Docker, that of the other nodes is chosen.
 * Undefined if the server accepts no connections at any host of its node.
 */
export function chooseHost(bound: string, { own, others }: Hosts): Choice | undefined {
  if (bound !== '0.0.0.0' && bound !== '::') return { host: bound, isFinal: true }
  const usable = bound === '::' ? own : own.filter((host) => !isIPv6(host))
  const [first] = usable
  if (first === undefined)
    return own.every((host) => host === '::1') ? { host: '127.0.0.1', isFinal: true } : undefined
  // Each machine with Docker has 172.17.0.1, so a host that this machine has as well says nothing.
  const remote = others.filter((host) => !own.includes(host))
  const closeness = (host: string): number => Math.max(0, ...remote.map((other) => sharedBits(host, other)))
  const host = usable.reduce((best, each) => (closeness(each) > closeness(best) ? each : best), first)
  return { host, isFinal: usable.length === 1 || remote.length > 0 }
}

/** The length of the common prefix of two IP addresses, plus 1 if they have one version. 0 for names. */
function sharedBits(a: string, b: string): number {
  const [first, second] = [bitsOf(a), bitsOf(b)]
  if (first === undefined || first.length !== second?.length) return 0
  let length = 0
  while (length < first.length && first[length] === second[length]) length++
  return length + 1
}

/** The bits of the network part of an IP address: all of IPv4, and the first 64 of IPv6. */
function bitsOf(host: string): string | undefined {
  const bits = (part: string, radix: number, length: number): string =>
    parseInt(part, radix).toString(2).padStart(length, '0')
  if (isIPv4(host))
    return host
      .split('.')
      .map((part) => bits(part, 10, 8))
      .join('')
  if (!isIPv6(host)) return undefined
  const groups = (host.split('::')[0] ?? '').split(':')
  return [0, 1, 2, 3].map((at) => bits(groups[at] || '0', 16, 16)).join('')
}

/** Shared by all copies of rollcall, because `serve` of one may get the registry of another. */
const REACHED_LIKE_NODE = keyOfAllVersions('reachedLikeNode')

/** Says that a server accepts connections wherever its node does, although `server.address()` names only one address. */
export function markAsReachedLikeNode(server: Server): void {
  Object.defineProperty(server, REACHED_LIKE_NODE, { value: true })
}

/** The address of a listening TCP server, for other nodes. */
export class ServerAddress {
  readonly #tracker: Tracker
  readonly #bound: AddressInfo
  readonly #scheme: string
  #choice: Choice

  /** Throws `ROLLCALL_INVALID_ARGUMENT`. */
  constructor(tracker: Tracker, server: Server) {
    const bound = server.address()
    if (bound === null || typeof bound === 'string') {
      const message =
        'the option server listens on a path, not on a TCP port: set the address of the service yourself'
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', message)
    }
    this.#tracker = tracker
    this.#bound = REACHED_LIKE_NODE in server ? { ...bound, address: '::' } : bound
    // Only `https` and `http2` servers have this method. Another TLS server speaks a protocol that is not known here.
    this.#scheme = server instanceof TlsServer && 'setTimeout' in server ? 'https://' : ''
    const choice = this.#choose()
    if (choice === undefined) {
      const message =
        "the option server listens on 0.0.0.0, but this node has only IPv6 addresses: listen on '::'"
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', message)
    }
    this.#choice = choice
  }

  get text(): string {
    const { host } = this.#choice
    return `${this.#scheme}${isIPv6(host) ? `[${host}]` : host}:${this.#bound.port}`
  }

  /** Corrects the address of the registration when this host gets other addresses, or other nodes show the right network. */
  review(registration: RegistrationHandle, changed: NodeId): void {
    if (this.#choice.isFinal && changed !== this.#tracker.id) return
    const [before, { host }] = [this.text, this.#choice]
    const choice = this.#choose(host)
    // Between two addresses, a host has only loopback. That would lead callers to their own machines.
    if (choice === undefined || (kindOf(choice.host) === 'loopback' && kindOf(host) !== 'loopback')) return
    this.#choice = choice
    // The program may have set another address meanwhile.
    if (this.text !== before && registration.instance.address === before) registration.moveTo(this.text)
  }

  /** @param present - stays, unless another host is better */
  #choose(present?: string): Choice | undefined {
    const own = hostsIn(this.#tracker.addresses).sort((a, b) => Number(b === present) - Number(a === present))
    const others = this.#tracker.nodes().flatMap(({ self, addresses }) => (self ? [] : addresses))
    return chooseHost(this.#bound.address, { own, others: hostsIn(others) })
  }
}

/** Keeps the chosen addresses of all registrations right, with one listener. */
export class ServerAddresses {
  readonly #tracker: Tracker
  readonly #addresses = new Map<RegistrationHandle, ServerAddress>()

  constructor(tracker: Tracker) {
    this.#tracker = tracker
  }

  add(registration: RegistrationHandle, address: ServerAddress): void {
    if (this.#addresses.size === 0) this.#tracker.on('diff', this.#review)
    this.#addresses.set(registration, address)
  }

  delete(registration: RegistrationHandle): void {
    if (this.#addresses.delete(registration) && this.#addresses.size === 0)
      this.#tracker.off('diff', this.#review)
  }

  readonly #review = ({ node, joins, updates }: Diff): void => {
    if (
      !joins.some(({ topic }) => topic === NODE_TOPIC) &&
      !updates.some(({ entry }) => entry.topic === NODE_TOPIC)
    )
      return
    for (const [registration, address] of this.#addresses)
      if (!this.#tracker.closed && registration.active) address.review(registration, node)
  }
}
