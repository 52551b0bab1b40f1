import { BoundedMap } from '../../base/bounded-map.ts'
import type { RollcallError, RollcallErrorCode } from '../../base/errors.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { LocalNode } from '../local-node.ts'
import type { Tracker } from '../tracker.ts'
import { WARNING_SHARE } from '../trust/own-limits.ts'
import type { NodeInfo, TrackerEvents } from '../types.ts'
import { warnWhenAlone } from './alone-warning.ts'
import { ALONE_MS } from '../../core/knowledge/state.ts'
import type { Warning } from './repeated-warnings.ts'

/** What to do about an error that a peer or the network causes. */
const ADVICE: Partial<Record<RollcallErrorCode, string>> = {
  ROLLCALL_PEER_UNREACHABLE:
    'Check the option join of this node, the option listen of the other node, and the firewall between them',
  ROLLCALL_LIMIT_NEAR: 'Raise the limit on all nodes, or use less',
  ROLLCALL_LIMIT_EXCEEDED: 'Raise the limit on all nodes, or use less',
  ROLLCALL_JOIN_FAILED: 'The node calls it again',
  ROLLCALL_PROTOCOL_MISMATCH: 'Run the same version of rollcall on all nodes',
  ROLLCALL_FRAME_INVALID: 'Run the same version of rollcall on all nodes',
  ROLLCALL_MESSAGE_UNKNOWN: 'Run the same version of rollcall on all nodes',
  ROLLCALL_FRAME_LIMIT: 'Set the same size limits (maxFrameBytes, maxMetaBytes and others) on all nodes',
  ROLLCALL_SYNC_FAILED:
    'The node tries again. If this goes on, check the network between the two nodes, also with large packets (MTU)',
  ROLLCALL_SERVICE_INVALID:
    'Correct the program on that node, or run the same version of rollcall on all nodes',
  ROLLCALL_SERVICE_UNAUTHORIZED: 'If the node may publish it, change the option authorize',
  ROLLCALL_LEVER_FORBIDDEN: 'If the node may pull levers, add its id to the option administrators',
  ROLLCALL_LEVER_INVALID: 'Run the same version of rollcall on all nodes',
  ROLLCALL_LEVER_UNCONFIRMED: 'Run rollcall doctor: the administrator must be up, and must hear this node',
  ROLLCALL_STATE_FILE: 'Check the path and its permissions. The node works without the file',
}

/** From this share on, a limit counts as still exceeded. The share may never reach 1, because the entry that does not fit is refused. */
const FULL_SHARE = 0.99

/** A seed that restarts is back within this time, and the back-off of its dials has passed too. */
const RESTART_MS = 60_000

/** A peer that dies or leaves drops all its syncs at once. So failures within this time count as one. */
const SAME_FAILURE_MS = 1_000

/** Peers whose failed sync or dial is remembered. */
const MAX_FAILED_PEERS = 256

/** Warns of the problems that a node has with its peers and the network. Returns a function that ends this. */
export function warnOfProblems(
  local: Pick<LocalNode, 'tracker' | 'clock' | 'knowledge' | 'nodeInfo'>,
  warn: (warning: Warning) => void,
): () => void {
  const firstFailedAt = new BoundedMap<string, number>(MAX_FAILED_PEERS)
  const { tracker, clock, knowledge, nodeInfo } = local
  const silentSeeds = new BoundedMap<string, Timer>(MAX_FAILED_PEERS, (_, timer) => timer.cancel())
  const onProblem = ({ where, error }: TrackerEvents['problem'][0]): void => {
    if (isDialOfDeadNode(nodeInfo(where), error)) return
    // An unreachable seed is logged only if it still fails after a wait. Processes that start together come up in any order, and a seed
    // that restarts is back soon.
    if (error.code === 'ROLLCALL_PEER_UNREACHABLE' && nodeInfo(where) === undefined) {
      const check = (): void => {
        silentSeeds.delete(where)
        if (problemGoesOn(tracker, where, error.code)) warnOf(where, error)
      }
      const isStarting = clock.now() < knowledge.state.startedAt + ALONE_MS
      silentSeeds.get(where)?.cancel()
      silentSeeds.set(where, clock.setTimer(check, isStarting ? ALONE_MS : RESTART_MS))
      return
    }
    // The first failed sync with a peer is not logged, because a peer that stops can end a sync before its goodbye arrives. A fault of
    // the network makes a later sync fail too, and that one is logged.
    if (error.code === 'ROLLCALL_SYNC_FAILED') {
      const firstAt = firstFailedAt.get(where) ?? clock.now()
      firstFailedAt.set(where, firstAt)
      if (clock.now() - firstAt < SAME_FAILURE_MS) return
    }
    warnOf(where, error)
  }
  const warnOf = (where: string, error: RollcallError): void => {
    warn({
      kind: 'problem',
      where: `${error.code} ${where}`,
      details: { code: error.code, where },
      text: () => {
        const [name, { code, message }] = [nameOf(tracker, where), error]
        if (!message.includes(where)) return withAdvice(`${name}: `, error)
        return withAdvice('', { code, message: message.replace(where, () => name) })
      },
      goesOn: () => problemGoesOn(tracker, where, error.code),
    })
  }
  const onRejected = ({ from, code, message }: TrackerEvents['rejected'][0]): void =>
    warn({
      kind: 'rejected',
      where: `${code} ${from}`,
      text: () => withAdvice(`dropped a message from ${nameOf(tracker, from)}: `, { code, message }),
    })
  const onNameConflict = ({ older, newer }: TrackerEvents['name_conflict'][0]): void => {
    const { name } = newer
    warn({
      kind: 'name_conflict',
      where: name,
      text: () =>
        `two nodes have the name ${JSON.stringify(name)}: ${older.id} and ${newer.id}. Give each node a name of its own`,
      goesOn: () => tracker.nodes().filter((node) => node.name === name && node.status === 'up').length > 1,
    })
  }
  const onIsolated = ({ silent, known }: TrackerEvents['isolated'][0]): void =>
    warn({
      kind: 'isolated',
      where: '',
      text: () =>
        `${silent} of ${known} other nodes became silent together, so this node is probably cut off, and its lookups may be out of date. Check the network of this machine`,
      goesOn: () => tracker.isolated,
    })
  tracker.on('problem', onProblem).on('rejected', onRejected)
  tracker.on('name_conflict', onNameConflict).on('isolated', onIsolated)
  const onSuspected = ({ node, reason }: TrackerEvents['node_suspected'][0]): void => {
    if (reason !== 'flooding') return
    warn({
      kind: 'flooding',
      where: node.id,
      text: () =>
        `${nameOf(tracker, node.id)} exceeds a limit of this node, so its entries here are out of date. Raise the limit on all nodes, or let that node track less`,
      goesOn: () => tracker.suspicionOf(node.id) === 'flooding',
    })
  }
  tracker.on('node_suspected', onSuspected)
  const stopAlone = warnWhenAlone(local, warn)
  return () => {
    stopAlone()
    for (const timer of silentSeeds.values()) timer.cancel()
    tracker.off('problem', onProblem).off('rejected', onRejected).off('node_suspected', onSuspected)
    tracker.off('name_conflict', onNameConflict).off('isolated', onIsolated)
  }
}

/**
 * Whether a dial has failed because its node is known to be dead. That needs no warning: the log has already said that
 * the node is down, and the advice about options and firewalls would be wrong.
 */
function isDialOfDeadNode(node: NodeInfo | undefined, { code, message }: RollcallError): boolean {
  // A process that has restarted with a new id answers at the address of the dead node, even before it is up here.
  const isExpected =
    code === 'ROLLCALL_PEER_UNREACHABLE' || message.includes('a node with another id answers')
  const reason = isExpected ? node?.reason : undefined
  return reason === 'refused' || reason === 'replaced'
}

/**
 * For each problem, the texts of a later failed dial which show that the problem is over. For example, a peer whose port answers is no
 * longer unreachable, even if the dial then fails because of another secret.
 */
const CONTRADICTIONS: Partial<Record<RollcallErrorCode, RegExp>> = {
  ROLLCALL_PEER_UNREACHABLE: /^(?:refused|other-identity|other-secret):/,
  ROLLCALL_PEER_REFUSED: /^unreachable:/,
}

function problemGoesOn(tracker: Tracker, where: string, code: RollcallErrorCode): boolean {
  const share = tracker.limitShares[where] ?? 0
  if (code === 'ROLLCALL_LIMIT_NEAR') return share >= WARNING_SHARE
  if (code === 'ROLLCALL_LIMIT_EXCEEDED') return share >= FULL_SHARE
  const dial = tracker.diagnostics().dials.find((each) => each.where === where)
  return dial !== undefined && CONTRADICTIONS[code]?.test(dial.lastFailure ?? '') !== true
}

/** Adds what to do to the message of an error. */
export function withAdvice(
  start: string,
  { code, message }: { readonly code: RollcallErrorCode; readonly message: string },
): string {
  const advice = ADVICE[code]
  return `${start}${message}${advice === undefined ? '' : `. ${advice}`}`
}

/** Name and id of a node. Returns any other text unchanged, such as an address. */
function nameOf(tracker: Tracker, id: string): string {
  const name = tracker.nodes().find((node) => node.id === id)?.name ?? ''
  return name === '' ? id : `${name} (${id})`
}
