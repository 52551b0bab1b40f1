import { isIP } from 'node:net'
import { onTestFinished, vi } from 'vitest'
import { NO_LOAD } from '../../../../src/base/time/load.ts'
import { endpointOf } from '../../../../src/transports/libp2p/addresses.ts'
import type { DialResult } from '../../../../src/transports/libp2p/dial-result.ts'
import { PeerBook } from '../../../../src/transports/libp2p/dialling/peer-book.ts'
import { Mesh } from '../../../../src/transports/libp2p/mesh/mesh.ts'
import type { MeshNode } from '../../../../src/transports/libp2p/mesh/mesh-node.ts'
import { resolveMeshOptions, type MeshOptions } from '../../../../src/transports/libp2p/options.ts'
import { ProblemReports } from '../../../../src/transports/libp2p/problem-reports.ts'

export const SELF = 'self'
/** Another process with the id of the node. */
export const TWIN = 'twin'
/** A firewall drops the packets. */
export const DROPPED = 'dropped'
/** The dial fails at once, as with IPv6 on a host without it. */
export const NO_ROUTE = 'no route'
/** A process accepts the connection, but not in time for the handshake. */
export const SLOW = 'slow'

/**
 * The mesh of one node at 10.0.0.1:7400, in virtual time. The test decides what names mean and who answers where. A node
 * that answers becomes a neighbour, and the cluster lists it at `homes`.
 */
export class SeedNetwork {
  /** By `host:port`. Nothing listens at the others. */
  readonly nodes = new Map<string, string | (() => string)>()
  readonly names = new Map<string, readonly string[]>()
  /** The multiaddr that a node advertises. Default: where it answered. */
  readonly homes = new Map<string, string>()
  readonly neighbours = new Set<string>()
  readonly dials: string[] = []
  readonly problems: string[] = []
  readonly book = new PeerBook()
  readonly mesh: Mesh
  /** A libp2p node of the caller cannot ask who answers without connecting. */
  connectsAlways = false
  /** How DNS fails: a lookup waits for this, or ends with `EAI_AGAIN`. */
  dnsFault: Promise<undefined> | 'EAI_AGAIN' | undefined
  readonly #connected = new Set<string>()
  #arrivals = 0

  constructor(options: MeshOptions) {
    vi.useFakeTimers()
    const resolved = resolveMeshOptions(options)
    const reports = new ProblemReports((where, { code, message }) =>
      this.problems.push(`${code} ${where}: ${message}`),
    )
    const node: MeshNode = {
      id: SELF,
      dial: ([address = ''], timeoutMs) => this.#dial(address, timeoutMs, () => false),
      dialUnlessKnown: (address, isKnown) => this.#dial(address, resolved.dialTimeoutMs, isKnown),
      isConnected: (peer) => this.#connected.has(peer),
      isNeighbour: (peer) => this.neighbours.has(peer),
      hasNeighbours: () => this.neighbours.size > 0,
      load: () => NO_LOAD,
      resolveHost: async (host) => {
        if (isIP(host) !== 0) return [host]
        if ((await this.dnsFault) === 'EAI_AGAIN')
          throw Object.assign(new Error(`EAI_AGAIN ${host}`), { code: 'EAI_AGAIN' })
        const found = this.names.get(host)
        if (found === undefined) throw new Error(`ENOTFOUND ${host}`)
        return found
      },
      whereabouts: () => ({
        listening: ['/ip4/10.0.0.1/tcp/7400'],
        advertised: resolved.advertise.flat(),
        interfaces: ['10.0.0.1', 'fd00::1'],
      }),
      arrivals: () => this.#arrivals,
      reports,
      dialFailed: (where, failure, message) => reports.dialFailed(where, failure, message),
      clearProblems: (where) => reports.clear(where),
      resized: () => undefined,
      seedsChanged: () => undefined,
      peerUnreachable: () => undefined,
      seedResolved: () => undefined,
    }
    this.mesh = new Mesh(node, this.book, resolved)
    this.mesh.start()
    onTestFinished(() => {
      this.mesh.stop()
      vi.useRealTimers()
    })
  }

  async run(ms: number): Promise<void> {
    await vi.advanceTimersByTimeAsync(ms)
  }

  /** A node connects, and is a neighbour a moment later. */
  #meet(peer: string, address: string): void {
    if (this.#connected.has(peer)) return
    this.#connected.add(peer)
    setTimeout(() => {
      this.neighbours.add(peer)
      if (!this.book.isLearned(peer)) this.book.learn(peer, [this.homes.get(peer) ?? address])
      this.mesh.connected(peer, this.neighbours.size === 1)
    }, 1)
  }

  async #dial(address: string, timeoutMs: number, isKnown: (peer: string) => boolean): Promise<DialResult> {
    const { host, port } = endpointOf(address)!
    this.dials.push(`${host}:${port}`)
    const there = this.nodes.get(`${host}:${port}`)
    const peer = typeof there === 'function' ? there() : there
    await new Promise((resolve) => setTimeout(resolve, peer === DROPPED ? timeoutMs : 5))
    if (peer === undefined) return { ok: false, failure: 'unreachable', message: 'nobody', isRefused: true }
    if (peer === SLOW) return { ok: false, failure: 'unreachable', message: 'too late', isSlow: true }
    if (peer === DROPPED || peer === NO_ROUTE) return { ok: false, failure: 'unreachable', message: 'nobody' }
    if (peer === SELF) this.#arrivals++
    if (peer === SELF || peer === TWIN) return { ok: false, failure: 'self', message: 'Can not dial self' }
    if (this.connectsAlways || !isKnown(peer)) this.#meet(peer, address.replace(/\/p2p\/.*/, ''))
    return { ok: true, peer }
  }
}
