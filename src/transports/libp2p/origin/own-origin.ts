import { multiaddr } from '@multiformats/multiaddr'
import type { NodeId } from '../../../core/frame.ts'
import { isLibp2pId, noIdWarning } from '../../../core/node-id.ts'
import type { AccessOptions } from '../../../tracker/ports.ts'
import { OwnAddresses } from './own-addresses.ts'
import { SecretFallback } from './secret-fallback.ts'
import { resolveAccess, type ResolvedMesh, type ResolvedNode } from '../options.ts'
import { ProblemReports } from '../problem-reports.ts'
import { HAS_KEYED_TLS } from '../sockets/keyed-tls.ts'
import { OwnSockets } from '../sockets/own-sockets.ts'
import type { Access } from '../stack/access.ts'
import { ConnectionSecrets } from '../stack/connection-secrets.ts'
import { InboundGate } from '../stack/inbound-gate.ts'
import { listenAddressesOf } from '../stack/internals/components.ts'
import { limitBacklog } from '../stack/internals/gossip-backlog.ts'
import { adaptToSize } from '../stack/internals/gossip-settings.ts'
import { spareHeartbeat } from '../stack/internals/heartbeat.ts'
import { IdentityQuestions } from '../stack/internals/identity-questions.ts'
import type { CheckedStack } from '../stack/stack-check.ts'
import type { NodeOrigin } from './node-origin.ts'

/** What this package builds into its own libp2p node. */
export interface OwnParts {
  readonly access: Access
  readonly reports: ProblemReports
  readonly gate: InboundGate
  readonly questions: IdentityQuestions
  readonly fallback: SecretFallback
  readonly connectionSecrets: ConnectionSecrets
  readonly sockets: OwnSockets | undefined
}

export function ownParts(options: ResolvedNode): OwnParts {
  const reports = new ProblemReports()
  const gate = new InboundGate(options, (address, reason) => reports.refused(address, reason))
  return {
    access: options.access,
    reports,
    gate,
    sockets: HAS_KEYED_TLS ? new OwnSockets((from) => gate.authenticated(from)) : undefined,
    questions: new IdentityQuestions(),
    fallback: new SecretFallback(options.access),
    connectionSecrets: new ConnectionSecrets(options.access),
  }
}

export interface OwnOrigin extends NodeOrigin {
  /** Changes who may connect. Throws `ROLLCALL_INVALID_OPTION`, and then changes nothing. */
  reload(changes: AccessOptions): void
}

/** A libp2p node that was built with these parts. */
export function ownOrigin(stack: CheckedStack, { advertise }: ResolvedMesh, parts: OwnParts): OwnOrigin {
  const { node, pubsub } = stack
  const { access, reports, gate, questions, fallback, connectionSecrets, sockets } = parts
  const checkAllow = (): void => {
    for (const item of access.rules.allow ?? [])
      if (!isLibp2pId(item)) reports.refused(item, noIdWarning('allow', item), 'ROLLCALL_INVALID_OPTION')
  }
  return {
    stack,
    // libp2p announces a public address only after AutoNAT has confirmed it, and this node has no AutoNAT.
    addresses: new OwnAddresses(node, advertise, () =>
      advertise.length === 0 ? listenAddressesOf(node) : node.getMultiaddrs(),
    ),
    reports,
    access,
    sockets,
    isShared: false,
    dial: (address, options) => fallback.withEachSecret(() => node.dial(address, options)),
    async dialUnlessKnown(address, isKnown, dial) {
      const found: { known?: NodeId } = {}
      const goesOn = (peer: NodeId): boolean => {
        if (isKnown(peer)) found.known = peer
        return found.known === undefined
      }
      const result = await questions.ask(multiaddr(address).toString(), goesOn, dial)
      return found.known === undefined ? result : { ok: true, peer: found.known }
    },
    arrivals: () => gate.arrivals,
    limitBacklog: (askReceipt) => limitBacklog(pubsub, askReceipt),
    resized: (isLarge) => adaptToSize(pubsub, isLarge),
    started(heartbeat) {
      pubsub.addEventListener('gossipsub:heartbeat', heartbeat)
      checkAllow()
    },
    maintain: spareHeartbeat(pubsub),
    peersWithRemovedSecret: () => connectionSecrets.peersWithRemovedSecret(),
    detach: () => Promise.resolve(),
    reload(changes) {
      access.change(resolveAccess(changes))
      checkAllow()
    },
  }
}
