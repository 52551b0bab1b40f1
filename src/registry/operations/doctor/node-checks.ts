import type { UnansweredNode } from '../../../tracker/views/types.ts'
import { groupBy, lasting, type Check, type Look } from './look.ts'
import type { Finding } from './types.ts'
import { countOf, idsOf, nameOf, namesOf, short, timeOf } from '../../observers/words.ts'

/** A node that was blocked for so long has missed probes with the default options. */
const BLOCKED_MS = 1_000

const isolated: Check = (earlier, later) =>
  lasting(earlier, later, (view) => view.isolated).map((view) => ({
    code: 'node-isolated',
    severity: 'critical',
    summary: `${nameOf(view)} is cut off from most nodes`,
    evidence: view.nodes
      .filter(({ reason }) => reason === 'silent')
      .map((row) => `it has not heard ${nameOf(row)} for ${timeOf(row.silentMs)}`),
    cause: 'The network of this node or of its zone has failed. Its lookups do not see the other nodes.',
    advice:
      'Repair the network. Run the doctor on another node, to see the other side. Do not restart the node.',
    nodes: [view.id],
    runbook: 'zone-unreachable',
  }))

const frozen: Check = (earlier, later) => {
  const views = lasting(earlier, later, (view) => view.frozen)
  if (views.length === 0) return []
  return [
    {
      code: 'node-frozen',
      severity: 'warning',
      summary: `Lookups are frozen on ${namesOf(views)}`,
      evidence: views.map((view) => `${nameOf(view)} reports that it is frozen`),
      cause: 'Somebody called freeze() or pulled the lever freeze. Lookups there do not see any change.',
      advice: 'When the incident is over, release the lever or call unfreeze().',
      nodes: idsOf(views),
    },
  ]
}

/** A stall is over when the node answers. So one look is enough. */
const blocked: Check = (_earlier, later) =>
  later.views
    .filter(({ stalledMs }) => stalledMs >= BLOCKED_MS)
    .map((view) => ({
      code: 'node-blocked',
      severity: 'warning',
      summary: `${nameOf(view)} was blocked for at least ${timeOf(view.stalledMs)}`,
      evidence: [
        `one of its ticks in the last ${timeOf(64 * view.options.broadcastPeriodMs)} was ${timeOf(view.stalledMs)} late`,
      ],
      cause: 'Synchronous work or garbage collection blocked its event loop, or the process got no CPU.',
      advice: 'Profile the process, and check the CPU limit and the memory of its host.',
      nodes: [view.id],
      runbook: 'overload',
    }))

const flapping: Check = (earlier, later) =>
  [...later.views, ...later.unanswered].flatMap((node): Finding[] => {
    const opinions = later
      .opinionsOf(node.id)
      .filter(({ viewer, row }) => row.suspicion === 'flapping' && earlier.viewOf(viewer.id) !== undefined)
    if (opinions.length === 0) return []
    return [
      {
        code: 'node-flapping',
        severity: 'warning',
        summary: `${nameOf(node)} goes down and comes back again and again`,
        evidence: opinions.map(({ viewer }) => `${nameOf(viewer)} saw it go down too often, and avoids it`),
        cause: 'The process crashes and restarts, or its network fails again and again.',
        advice: 'Read the log of the node. Stop it until it is repaired.',
        nodes: [node.id],
        runbook: 'flapping-node',
      },
    ]
  })

type Verdict = Pick<Finding, 'severity' | 'cause' | 'advice' | 'runbook'>

const NO_ANSWER: Readonly<Record<UnansweredNode['reason'], Verdict>> = {
  timeout: {
    severity: 'warning',
    cause: 'The process is stopped or blocked, or its network has just failed.',
    advice: 'Check the process and its host. On a slow network, allow a longer timeout.',
  },
  unreachable: {
    severity: 'warning',
    cause: 'The network is split, the host is off, or the process hangs.',
    advice: 'Run the doctor on one of these nodes, to see the other side. Check the host and the network.',
    runbook: 'zone-unreachable',
  },
  busy: {
    severity: 'warning',
    cause: 'Many examinations run at once, or a member floods the cluster with requests.',
    advice: 'Try again. Ask one node, and less often.',
  },
  invalid: {
    severity: 'warning',
    cause: 'The node, or a node on the way to it, is faulty or hostile.',
    advice: 'Look for the event rejected in the logs of its neighbours.',
  },
  unsupported: {
    severity: 'info',
    cause: 'It lacks the protocol for views.',
    advice: 'Examine it through its own log. Its transport must accept channels with the purpose view.',
  },
  dead: {
    severity: 'info',
    cause: 'The process crashed or was killed. Lookups no longer return its instances.',
    advice: 'Nothing, if that was intended. The node is forgotten after permdownPeriodMs.',
  },
}

const noAnswer: Check = (earlier, later) => {
  const before = new Set(idsOf(earlier.unanswered))
  // The finding about an isolated node lists the silent nodes.
  const isCutOff = earlier.views[0]?.isolated === true && later.views[0]?.isolated === true
  const nodes = later.unanswered.filter(
    ({ id, reason }) => before.has(id) && !(isCutOff && (reason === 'unreachable' || reason === 'timeout')),
  )
  return groupBy(nodes, ({ reason }) => reason).map(([reason, group]) => ({
    code: 'no-answer',
    summary: `${countOf(group.length, 'node')} did not answer: ${namesOf(group)}`,
    evidence: group.map((node) => describeSilence(node, later)),
    ...NO_ANSWER[reason],
    nodes: idsOf(group),
  }))
}

function describeSilence(node: UnansweredNode, look: Look): string {
  const zone = node.zone === null ? '' : ` in zone ${short(node.zone)}`
  const rows = look.opinionsOf(node.id).map(({ row }) => row)
  const beliefs = groupBy(rows, ({ status, suspicion }) => (suspicion === null ? status : 'suspected')).map(
    ([belief, group]) => `${short(belief)} for ${countOf(group.length, 'node')}`,
  )
  const silentMs = rows.reduce((least, row) => Math.min(least, row.silentMs), Infinity)
  const heard = rows.length === 0 ? [] : [`last heard ${timeOf(silentMs)} ago`]
  return `${nameOf(node)}${zone}: ${[node.why, ...beliefs.slice(0, 3), ...heard].join('; ')}`
}

/** Checks of the state of single nodes. */
export const NODE_CHECKS: readonly Check[] = [isolated, frozen, blocked, flapping, noAnswer]
