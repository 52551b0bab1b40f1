import { isLocalHost } from '../../../base/this-host.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { ExaminedNode } from '../../../tracker/views/types.ts'
import { hostsIn } from '../../definition/local-addresses.ts'
import { lasting, type Check, type Look } from './look.ts'
import type { Finding } from './types.ts'
import { idsOf, listOf, nameOf, namesOf } from '../../observers/words.ts'

/** Whether all its addresses mean another machine on every host. */
const isLocal = ({ addresses }: ExaminedNode): boolean =>
  addresses.every((each) => hostsIn([each]).some(isLocalHost))

/** The nodes whose dials to a node fail in both looks, and whether any dial is accepted. */
function dialsTo({ id }: ExaminedNode, earlier: Look, later: Look) {
  const opinions = later.opinionsOf(id)
  const failing = opinions.filter(({ viewer, row }) => {
    const before = earlier.rowOf(viewer.id, id)?.dial
    return row.dial === 'failed' && (before === 'failed' || before === 'pending')
  })
  const accepted = opinions.filter(({ row }) => row.dial === 'accepted')
  return { failing: failing.map(({ viewer }) => viewer), accepted: accepted.map(({ viewer }) => viewer) }
}

const addressUnreachable: Check = (earlier, later) =>
  lasting(earlier, later, () => true).flatMap((node): Finding[] => {
    const { failing, accepted } = dialsTo(node, earlier, later)
    // Nodes on its own host do reach a loopback address.
    if (failing.length === 0 || (accepted.length > 0 && !isLocal(node))) return []
    return [
      {
        code: 'address-unreachable',
        severity: 'warning',
        summary: `${isLocal(node) ? 'No other host' : 'No node'} can connect to the address of ${nameOf(node)}`,
        evidence: [`it advertises ${listOf(node.addresses)}`, `connections from ${namesOf(failing)} fail`],
        cause: isLocal(node)
          ? 'It advertises a loopback or bind address in a cluster of several hosts.'
          : 'It advertises a wrong address, or a firewall or NAT blocks its port.',
        advice: 'Set the options listen and advertise to an address that all nodes reach, and open the port.',
        nodes: [node.id],
      },
    ]
  })

/** Whether a node that answers is down for the viewer. */
const isUnheard = (look: Look, viewer: ExaminedNode, node: ExaminedNode): boolean =>
  look.rowOf(viewer.id, node.id)?.status === 'down'

const oneWayLink: Check = (earlier, later) => {
  const views = lasting(earlier, later, () => true)
  const links = views.map((node) => {
    const { failing, accepted } = dialsTo(node, earlier, later)
    return { node, accepted, failing: accepted.length > 0 && !isLocal(node) ? failing : [] }
  })
  // TCP fails in both directions if one of them is cut. Such a link is listed once, for the node with more failures.
  const listed = new Map<ExaminedNode, readonly ExaminedNode[]>()
  links.sort((a, b) => b.failing.length - a.failing.length)
  return links.flatMap(({ node, failing, accepted }): Finding[] => {
    const blocked = failing.filter((viewer) => listed.get(viewer)?.includes(node) !== true)
    listed.set(node, blocked)
    const deaf = views.filter((viewer) => isUnheard(earlier, viewer, node) && isUnheard(later, viewer, node))
    const viewers = [...new Set([...deaf, ...blocked])]
    if (viewers.length === 0) return []
    return [
      {
        code: 'one-way-link',
        severity: deaf.length > 0 ? 'critical' : 'warning',
        summary: `${namesOf(viewers)} cannot ${deaf.length > 0 ? 'hear' : 'connect to'} ${nameOf(node)}, which runs`,
        evidence: [
          ...deaf.map((viewer) => `${nameOf(node)} answers, but is down for ${nameOf(viewer)}`),
          ...blocked.map((viewer) => describeLink(later, viewer, node)),
          ...(blocked.length > 0 ? [`connections from ${namesOf(accepted)} succeed`] : []),
        ],
        cause: 'A firewall or a route drops the packets between these nodes, in one direction or in both.',
        advice: `Allow connections to ${listOf(node.addresses)} from all nodes, and the way back.`,
        nodes: idsOf([node, ...viewers]),
        runbook: 'zone-unreachable',
      },
    ]
  })
}

function describeLink(look: Look, from: ExaminedNode, to: ExaminedNode): string {
  const back = look.rowOf(to.id, from.id)?.dial
  const wayBack =
    back === 'accepted' ? ', but the other direction works' : back === 'failed' ? ', in both directions' : ''
  return `connections from ${nameOf(from)} to ${nameOf(to)} fail${wayBack}`
}

/** Each pair once, although both of its nodes report it. */
const pubsubUnreachable: Check = (earlier, later) => {
  const isUnreached = (viewer: NodeId, node: NodeId): boolean =>
    [earlier, later].every((look) => look.rowOf(viewer, node)?.unreached === true)
  return later.views.flatMap((viewer) =>
    viewer.nodes
      .filter(({ id }) => isUnreached(viewer.id, id) && (viewer.id < id || !isUnreached(id, viewer.id)))
      .map((node): Finding => ({
        code: 'pubsub-unreachable',
        severity: 'critical',
        summary: `No published message passes between ${nameOf(viewer)} and ${nameOf(node)}`,
        evidence: [
          viewer.neighbours.includes(node.id)
            ? 'they are connected, but no stream for messages opens'
            : 'both are members of a pubsub, and have no connection to each other',
        ],
        cause: 'Members of a pubsub need a direct connection. Other nodes do not pass messages on.',
        advice: 'Allow connections between these nodes in at least one direction.',
        nodes: [viewer.id, node.id],
      })),
  )
}

/** Checks of the network between nodes that answer. */
export const LINK_CHECKS: readonly Check[] = [addressUnreachable, oneWayLink, pubsubUnreachable]
