import { setMaxListeners } from 'node:events'
import { isIP, isIPv6 } from 'node:net'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { performance, setTimeout } from '../../../base/timers.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { Liveness } from '../../../tracker/ports.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import { NO_LOAD, type Load } from '../../../base/time/load.ts'
import { systemClock } from '../../../base/time/system.ts'
import { beforeAbort } from '../../../base/time/waits.ts'
import { mayDialName } from './address-kind.ts'
import { isLoopback } from '../../../base/this-host.ts'
import { endpointOf, multiaddrOf, peerIdOf, resolveHost, withoutPeerId } from '../addresses.ts'
import {
  dialFailure,
  dialMessage,
  otherNodeIn,
  unreachableMessage,
  wasRefused,
  type DialResult,
} from '../dial-result.ts'
import type { NodeOrigin } from '../origin/node-origin.ts'
import { checkProcess, isAnyPortOpen } from './tcp-check.ts'
import type { ConnectionLike, DialOptions } from '../stack/libp2p-node.ts'
import type { PeerBook } from './peer-book.ts'
import type { CheckedStack } from '../stack/stack-check.ts'

/** Time for one check of a peer. On a local network an answer takes a few ms. */
const CHECK_TIMEOUT_MS = 1_000
/** Windows repeats a connection that was refused, and reports the refusal only after this time. */
const WINDOWS_REFUSAL_MS = 2_000
/** With less time left, a dial would only keep both nodes busy. */
const MIN_DIAL_MS = 100
/** The node with the higher id waits this long for the other node to dial first. */
const YIELD_MS = 150
/** Age at which a second, unused connection to a peer is closed. */
const MIN_DUPLICATE_AGE_MS = 5_000
/** Connections that one peer may have. Two nodes that dial each other have two for a moment. */
const MAX_PER_PEER = 8
/** Protocols that libp2p itself uses. A connection that carries only these is unused. */
const LIBP2P_PROTOCOLS = /^\/(?:ipfs|libp2p)\//

/** Those of the secret, of Noise, and of the choice of the protocols. */
const HANDSHAKE_ROUND_TRIPS = 4

interface Handshake {
  /** It opens a new connection even if there is one. */
  readonly force?: boolean
  /** When a host accepted the TCP connection of this dial. */
  beganAt?: number
}

class TimeoutError extends Error {
  override readonly name = 'TimeoutError'

  constructor(ms: number) {
    super(`no answer within ${String(Math.round(ms))} ms`)
  }
}

/** Opens, checks and closes the connections of a libp2p node. `stop` ends everything that is still waiting. */
export class Connections {
  readonly #origin: NodeOrigin
  readonly #stack: CheckedStack
  readonly #book: PeerBook
  readonly #self: NodeId
  readonly #admitsStranger: (address: string) => boolean
  readonly #load: () => Load
  readonly #pending = new Set<AbortController>()
  #isStopped = false

  /** @param admitsStranger - whether to connect to an unknown node that answers at this address of another one */
  constructor(
    origin: NodeOrigin,
    book: PeerBook,
    admitsStranger: (address: string) => boolean = () => true,
    load: () => Load = () => NO_LOAD,
  ) {
    this.#load = load
    this.#admitsStranger = admitsStranger
    this.#origin = origin
    this.#stack = origin.stack
    this.#book = book
    this.#self = origin.stack.node.peerId.toString()
  }

  get #checkMs(): number {
    return CHECK_TIMEOUT_MS * this.#load().stretch
  }

  stop(): void {
    this.#isStopped = true
    for (const controller of this.#pending) controller.abort()
  }

  /** The open connections to a peer. */
  openTo(peer: NodeId): readonly ConnectionLike[] {
    return this.#stack.node
      .getConnections()
      .filter(({ remotePeer, status }) => status === 'open' && remotePeer.toString() === peer)
  }

  /** Dials multiaddrs in order. Either all of them end with the same node id, or none has one. Never rejects. */
  async dial(addresses: readonly string[], timeoutMs: number): Promise<DialResult> {
    const handshake: Handshake = {}
    try {
      const connection = await this.#dialEach(addresses, timeoutMs, handshake)
      const peer = connection.remotePeer.toString()
      const handshakeMs = performance.now() - (handshake.beganAt ?? Infinity)
      this.#load().observe(handshakeMs / HANDSHAKE_ROUND_TRIPS, peer)
      return { ok: true, peer }
    } catch (error) {
      const other = await this.#meetOther(addresses, (error as AggregateError).errors, timeoutMs)
      if (other !== undefined) {
        const failure = other === this.#self ? 'self' : 'other-identity'
        return { ok: false, failure, message: `node ${other} answered` }
      }
      const failure = dialFailure(error)
      const isSlow = failure === 'unreachable' && handshake.beganAt !== undefined
      const isRefused = wasRefused(error)
      return {
        ok: false,
        failure,
        message: failure === 'unreachable' ? unreachableMessage(error, isSlow) : dialMessage(error),
        ...(isSlow && { isSlow }),
        ...(isRefused && { isRefused }),
      }
    }
  }

  /**
   * libp2p hangs up when another node answers than the dialled one. Often that is the same service after a restart, which may know
   * no other node. So it is dialled by its own id. Returns that id.
   *
   * @param errors - one for each address
   */
  async #meetOther(
    addresses: readonly string[],
    errors: readonly unknown[],
    timeoutMs: number,
  ): Promise<NodeId | undefined> {
    for (const [index, address] of addresses.entries()) {
      const [other, place] = [otherNodeIn(errors[index], peerIdOf(address)), withoutPeerId(address)]
      if (other === undefined) continue
      if (other !== this.#self && this.#admitsStranger(place))
        await this.#dialEach([`${place}/p2p/${other}`], timeoutMs, {}).catch(() => undefined)
      return other
    }
    return undefined
  }

  /** Opens a further connection to a neighbour, and closes it again. Resolves with true if the neighbour answered. */
  async dialAgain(peer: NodeId, timeoutMs: number): Promise<boolean> {
    const addresses = (this.#book.takeAddresses(peer) ?? []).map((address) => `${address}/p2p/${peer}`)
    const before = this.openTo(peer)
    const connection = await this.#dialEach(addresses, timeoutMs, { force: true }).catch(() => undefined)
    if (connection === undefined || before.includes(connection)) return false
    // One more round trip, so that the neighbour has seen the connection before it closes.
    await this.#identifyOn(connection, this.#checkMs)
    // The first connection may have closed meanwhile, and then this one has taken its place.
    if (before.some(({ status }) => status === 'open')) connection.abort(new Error('it was only a test'))
    return true
  }

  /**
   * Dials one address after the other. Each has a part of the time to answer. Otherwise the first one that does not would
   * use up the time of the others. The first is the most likely one, and has half of the time.
   */
  async #dialEach(
    addresses: readonly string[],
    timeoutMs: number,
    handshake: Handshake,
  ): Promise<ConnectionLike> {
    const until = performance.now() + timeoutMs
    const errors: unknown[] = []
    for (const [index, address] of addresses.entries()) {
      // An address that answered, and then hung, must leave the others their time.
      const leftMs = Math.max((timeoutMs / 2) * (1 - index / addresses.length), until - performance.now())
      const parts = index === 0 ? Math.min(2, addresses.length) : addresses.length - index
      try {
        return await this.#dialInTime(address, leftMs / parts, leftMs, handshake)
      } catch (error) {
        errors.push(error)
      }
    }
    throw new AggregateError(errors, 'no address answered')
  }

  /** An address that has answered within `answerMs` may finish its handshake, which takes several round trips. */
  async #dialInTime(
    address: string,
    answerMs: number,
    totalMs: number,
    handshake: Handshake,
  ): Promise<ConnectionLike> {
    return this.#withTimeout(totalMs, (signal, abort) => {
      const timer = setDeadline(systemClock, () => abort(new TimeoutError(answerMs)), answerMs)
      const onProgress: DialOptions['onProgress'] = ({ type }) => {
        if (!type.startsWith('upgrader:')) return
        timer.cancel()
        handshake.beganAt ??= performance.now()
      }
      return this.#dialAddress(address, { signal, onProgress, force: handshake.force === true }).finally(() =>
        timer.cancel(),
      )
    })
  }

  async #dialAddress(address: string, options: DialOptions): Promise<ConnectionLike> {
    const { host } = endpointOf(address) ?? { host: '' }
    // A failure ends the dial. libp2p would look the name up again, and take the thread that is left to the program.
    const found = isIP(host) === 0 ? await beforeAbort(resolveHost(host), options.signal) : []
    if (!mayDialName(host, found, this.#origin.addresses.announced()))
      throw new Error(`${host} leads to an address that is special on each machine`)
    // libp2p looks up only the IPv4 addresses of a name in `/dns/`.
    const isOnlyIPv6 = found.length > 0 && found.every((each) => isIPv6(each))
    const target = isOnlyIPv6 ? address.replace(/^\/dns\//, '/dns6/') : address
    return this.#origin.dial([multiaddr(target)], options)
  }

  /** Closes a new connection of a peer that has too many. Otherwise one peer could use up all of this node's. */
  limit(connection: ConnectionLike): void {
    if (this.openTo(connection.remotePeer.toString()).length > MAX_PER_PEER)
      connection.abort(new Error('too many connections'))
  }

  /** Closes all connections to a peer at once. */
  hangUp(peer: NodeId, why: string): void {
    for (const connection of this.openTo(peer)) connection.abort(new Error(why))
  }

  /**
   * Asks a connected peer to identify itself. The result arrives as the event 'peer:identify'.
   *
   * @returns whether the peer answered in time, which proves that it lives
   */
  async identify(peer: NodeId, timeoutMs = this.#checkMs): Promise<boolean> {
    const [connection] = this.openTo(peer)
    return connection !== undefined && this.#identifyOn(connection, timeoutMs)
  }

  async #identifyOn(connection: ConnectionLike, timeoutMs: number): Promise<boolean> {
    try {
      await this.#withTimeout(timeoutMs, (signal) => this.#stack.identify.identify(connection, { signal }))
      return true
    } catch {
      return false
    }
  }

  /**
   * Checks whether dials to a neighbour are accepted. One that has dialled this node from another IP than it announces
   * has no address at which a refusal would count. A handshake then shows which address is really its own.
   */
  async checkNeighbour(peer: NodeId, dialMs: number): Promise<Liveness> {
    if (this.#book.wasReached(peer)) return 'alive'
    if (this.#book.hasConnectedFromAddress(peer)) return this.checkProcess(peer, true)
    return (await this.dialAgain(peer, dialMs)) ? 'alive' : 'unknown'
  }

  /**
   * Checks whether the process of a disconnected peer lives.
   *
   * @param isCheap - the result is `unknown` if something listens at its addresses. Otherwise this node connects to it.
   */
  checkProcess(peer: NodeId, isCheap = false): Promise<Liveness> {
    const announced = this.#origin.addresses.announced()
    const onlyLoopback = announced.every((address) => isLoopback(endpointOf(address)?.host ?? ''))
    const endpoints = this.#book
      .conclusiveEndpoints(peer, onlyLoopback)
      .filter((endpoint) => !this.#origin.addresses.has(endpoint))
    const timeoutMs = this.#checkMs + (process.platform === 'win32' ? WINDOWS_REFUSAL_MS : 0)
    const until = performance.now() + timeoutMs
    return this.#withTimeout(timeoutMs, (signal) =>
      checkProcess({
        endpoints,
        signal,
        mayDialName: (host, found) => mayDialName(host, found, announced),
        mayRepeat: (endpoint) => this.#book.takeRepeatedDial(peer, endpoint),
        dial: async (open) => {
          if (isCheap) return 'failed'
          if (this.#self > peer) await this.#waitForDialFrom(peer, signal)
          if (this.openTo(peer).length > 0) return 'connected'
          const addresses = open.map((endpoint) => `${multiaddrOf(endpoint)}/p2p/${peer}`)
          const leftMs = until - performance.now()
          if (leftMs < MIN_DIAL_MS) return 'failed'
          const result = await this.dial(addresses, leftMs)
          if (result.ok) return 'connected'
          return result.failure === 'other-identity' ? 'other-identity' : 'failed'
        },
      }),
    )
  }

  /**
   * Whether anything listens at an address of the peer. It costs no handshake. False if this node may dial none of them.
   * Undefined if the peer has no address, or if this node has dialled too many unproven addresses.
   *
   * @param isPatient - waits longer under load. A diagnosis does not, because it must report in a fixed time
   */
  async checkAddresses(peer: NodeId, isPatient = false): Promise<boolean | undefined> {
    const addresses = this.#book.addresses(peer).length === 0 ? undefined : this.#book.takeAddresses(peer)
    if (addresses === undefined) return undefined
    const announced = this.#origin.addresses.announced()
    const endpoints = addresses.flatMap((address) => endpointOf(address) ?? [])
    return this.#withTimeout(isPatient ? this.#checkMs : CHECK_TIMEOUT_MS, (signal) =>
      isAnyPortOpen(endpoints, signal, {
        mayDialName: (host, found) => mayDialName(host, found, announced),
        mayRepeat: (endpoint) => this.#book.takeRepeatedDial(peer, endpoint),
      }),
    )
  }

  /** Resolves when the peer has connected, or after `YIELD_MS`. */
  #waitForDialFrom(peer: NodeId, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const started = performance.now()
      const poll = (): void => {
        const isOver =
          performance.now() - started >= YIELD_MS || signal.aborted || this.openTo(peer).length > 0
        if (isOver) resolve()
        else setTimeout(poll, 10)
      }
      poll()
    })
  }

  /**
   * Closes unused duplicate connections, which appear when two nodes dial each other at the same time. Only the node
   * with the lower id closes them. Otherwise each node could close the connection that the other one uses.
   */
  closeDuplicates(peers: readonly NodeId[]): void {
    for (const peer of peers) {
      const connections = this.openTo(peer)
      if (connections.length < 2 || this.#self > peer) continue
      const unused = connections.filter(
        ({ timeline, streams }) =>
          Date.now() - timeline.open > MIN_DUPLICATE_AGE_MS &&
          streams.every(({ protocol }) => LIBP2P_PROTOCOLS.test(protocol)),
      )
      // One connection must remain.
      const closing = unused.length === connections.length ? unused.slice(1) : unused
      for (const connection of closing) void connection.close().catch(() => undefined)
    }
  }

  /**
   * Deletes a peer from libp2p's peer store, which otherwise keeps about 7 KB per peer for as long as the node runs.
   * Does nothing while the peer is connected: gossipsub needs the stored data to notice the disconnect. Never
   * rejects.
   */
  async forget(peer: NodeId): Promise<void> {
    const { node } = this.#stack
    if (node.getConnections().some(({ remotePeer }) => remotePeer.toString() === peer)) return
    try {
      await node.peerStore?.delete(peerIdFromString(peer))
    } catch {
      // The id is invalid, or the store failed. A peer that stays in the store only costs memory.
    }
  }

  async #withTimeout<T>(
    timeoutMs: number,
    work: (signal: AbortSignal, abort: (reason: Error) => void) => Promise<T>,
  ): Promise<T> {
    const controller = new AbortController()
    // One for each address of a peer. Node warns above ten.
    setMaxListeners(0, controller.signal)
    if (this.#isStopped) controller.abort()
    const timer = setDeadline(systemClock, () => controller.abort(new TimeoutError(timeoutMs)), timeoutMs)
    this.#pending.add(controller)
    try {
      return await work(controller.signal, (reason) => controller.abort(reason))
    } finally {
      timer.cancel()
      this.#pending.delete(controller)
    }
  }
}
