import { BoundedMap } from '../../base/bounded-map.ts'
import type { NodeId } from '../../core/frame.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { wildcardHost } from '../../base/this-host.ts'
import type { DialFailure } from './dial-result.ts'
import { DNS_ADVICE } from './name-lookups.ts'

/**
 * Addresses and node ids remembered at once; the oldest is dropped. Unknown peers can come from any number of
 * addresses.
 */
const MAX_PLACES = 1_000

/** Without a text, the message of the failure says all. */
const FAILURE_TEXTS = {
  unreachable: 'no answer',
  self: 'this node itself answers',
  'other-identity': 'a node with another id answers',
  'other-secret': undefined,
  refused: 'something answers, but the handshake fails',
} as const satisfies Record<DialFailure, string | undefined>

/**
 * A process that stops during a dial hangs up in the handshake, just as one with another secret does. After its restart,
 * another id answers. So these failures are a problem only if the next dial finds them too.
 */
const MAY_PASS = new Set<DialFailure>(['other-secret', 'refused', 'other-identity'])

/** Reports each problem once, although the transport runs into it again at every retry. */
export class ProblemReports {
  /** The problems seen per place since its last `clear`. A seed may fail in two ways by turns. */
  readonly #seen = new BoundedMap<string, Set<string>>(MAX_PLACES)
  /** The transport sets it, because the libp2p node is built first. */
  listener: (where: string, error: RollcallError) => void

  constructor(listener: ProblemReports['listener'] = () => undefined) {
    this.listener = listener
  }

  /**
   * Reports a problem with `where`: a node id, an address or a path.
   *
   * @param cause - a short id of the problem; the same cause is not reported again, even if the message differs
   */
  report(where: string, cause: string, code: RollcallErrorCode, message: string): void {
    if (this.#isNew(where, `${code} ${cause}`)) this.listener(where, new RollcallError(code, message))
  }

  /** Remembers a problem. Returns false if it was seen before. */
  #isNew(where: string, problem: string): boolean {
    const problems = this.#seen.get(where) ?? new Set()
    if (problems.has(problem)) return false
    this.#seen.set(where, problems.add(problem))
    return true
  }

  /** The problem is over. If it comes back, it is reported again. */
  clear(where: string): void {
    this.#seen.delete(where)
  }

  /**
   * A dial failed.
   *
   * @param isMember - the cluster lists the peer. If it has just left, the news may still be on its way, so any failure may pass
   */
  dialFailed(where: string, failure: DialFailure, message: string, isMember = false): void {
    if ((isMember || MAY_PASS.has(failure)) && this.#isNew(where, failure)) return
    const code = failure === 'unreachable' ? 'ROLLCALL_PEER_UNREACHABLE' : 'ROLLCALL_PEER_REFUSED'
    const text = FAILURE_TEXTS[failure]
    const reason = text === undefined ? message : `${text} (${message})`
    this.report(where, failure, code, `cannot connect to ${where}: ${reason}`)
  }

  /** A connected peer did not join the cluster. */
  notMember(where: string, reason: string): void {
    this.report(where, 'refused', 'ROLLCALL_PEER_REFUSED', reason)
  }

  /** Other hosts cannot connect to this node. */
  loopbackOnly(where: string): void {
    const message =
      `this node listens only at ${where}, so nodes on other hosts cannot connect to it: ` +
      `set listen, for example to '${wildcardHost()}:7400', and behind NAT also advertise`
    this.report(where, 'loopback', 'ROLLCALL_LOOPBACK_ONLY', message)
  }

  /** The node can tell others only its loopback address. It replaces `loopbackOnly`, whose advice would be wrong. */
  unknownAddresses(where: string, cause: string): void {
    const message =
      `this node cannot tell others its addresses, because the system does not list them (${cause}): ` +
      'set listen or advertise to an address of this machine. Under systemd, RestrictAddressFamilies needs AF_NETLINK'
    this.report(where, 'loopback', 'ROLLCALL_LOOPBACK_ONLY', message)
  }

  /** Another process answers at a seed with the id of this node. */
  twin(where: string): void {
    const message = `another process answers at ${where} with the id of this node: give each process an identityFile of its own, or none`
    this.report(where, 'twin', 'ROLLCALL_IDENTITY_CONFLICT', message)
  }

  /** A function of the option `join` gave no addresses, or wrong ones. */
  joinFailed(where: string, cause: string, message: string): void {
    this.report(where, cause, 'ROLLCALL_JOIN_FAILED', `the function ${where} ${message}`)
  }

  /** The lookups of a name in the option `join` get no answer. */
  dnsSilent(name: string): void {
    const message = `DNS does not answer for ${name}, so this node cannot look for other nodes there. ${DNS_ADVICE}`
    this.report(name, 'dns', 'ROLLCALL_DNS_FAILED', message)
  }

  /** The nodes that refuse this one keep it from being ready. */
  outvoted(accepting: number, refusing: number): void {
    const counts = `accepted by ${String(accepting)}, refused by ${String(refusing)}`
    const message =
      `this node is not ready, because too few nodes at its seeds accept it (${counts}): compare the options cluster and secret ` +
      'with theirs. Stop the nodes that are wrong, or leave those of other clusters out of the option join. See "A pod that cannot join" in docs/kubernetes.md'
    this.report('seeds', counts, 'ROLLCALL_PEER_REFUSED', message)
  }

  /** The libp2p node refused a connection or a message. */
  refused(where: string, reason: string, code: RollcallErrorCode = 'ROLLCALL_PEER_REFUSED'): void {
    // To recognize a repeat, the port is left out of the place, because each inbound connection has another one. So are
    // the numbers in the reason, such as a size.
    this.report(where.replace(/\/tcp\/\d+.*$/, ''), reason.replaceAll(/\d+/g, ''), code, reason)
  }

  /**
   * Reports a peer that speaks only other versions of the sync protocol.
   *
   * @param protocol - the sync protocol of this node; its last part is the version
   * @param protocols - all protocols of the peer
   */
  checkVersions(peer: NodeId, protocol: string, protocols: readonly string[]): void {
    if (protocols.includes(protocol)) return
    const family = protocol.replace(/[^/]+$/, '')
    const version = (each: string): string => each.slice(family.length)
    const theirs = protocols.filter((each) => each.startsWith(family)).map(version)
    if (theirs.length === 0) return
    const versions = `version ${theirs.join(' and ')} of the sync protocol, this node speaks ${version(protocol)}`
    this.report(
      peer,
      'version',
      'ROLLCALL_PROTOCOL_MISMATCH',
      `the peer speaks ${versions}: upgrade the older node`,
    )
  }

  /** @param missing - the options that the gossipsub of the caller lacks */
  checkLimits(missing: string | undefined): void {
    if (missing === undefined) return
    const message = `a malicious member can exhaust the memory of your libp2p node: give gossipsub the option ${missing}`
    this.report('gossipsub', 'limits', 'ROLLCALL_STACK_LIMITS', message)
  }

  /** A gossip message above the size limit was dropped. */
  oversized(via: NodeId, bytes: number, limit: number): void {
    const message = `dropped a gossip message of ${String(bytes)} bytes: maxGossipBytes is ${String(limit)}`
    this.report(via, 'oversized', 'ROLLCALL_FRAME_LIMIT', message)
  }
}
