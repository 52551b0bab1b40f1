import { compareHeads, type Head, type NodeId } from '../../../core/frame.ts'
import type { ExaminedNode, ViewedService } from '../../../tracker/views/types.ts'
import { groupBy, lasting, pauseMsOf, type Check, type Look } from './look.ts'
import type { Finding } from './types.ts'
import { countOf, idsOf, listOf, nameOf, namesOf, short, timeOf } from '../../observers/words.ts'

/** Whether the viewer lacks writes up to `head`. A node that is down for it is the subject of another check. */
function lacks(look: Look, viewer: ExaminedNode, owner: ExaminedNode, head: Head): boolean {
  const row = look.rowOf(viewer.id, owner.id)
  if (row === undefined) return viewer.id !== owner.id && viewer.omitted.nodes === 0
  return row.status !== 'down' && (row.head === null || compareHeads(row.head, head) < 0)
}

function refuses(look: Look, viewer: ExaminedNode, owner: NodeId): boolean {
  const row = look.rowOf(viewer.id, owner)
  return row?.suspicion === 'flooding' || row?.leftOut !== undefined
}

/** Compares with what the owner itself said earlier. So a busy owner is no finding, and no third node can cause one. */
const headsDiffer: Check = (earlier, later) => {
  const views = lasting(earlier, later, () => true)
  const pauseMs = pauseMsOf(later.views[0]?.options ?? { broadcastPeriodMs: 0 })
  return views.flatMap((owner): Finding[] => {
    const { head } = earlier.viewOf(owner.id) ?? owner
    // The writes of an owner with a longer period may not be due yet.
    if (pauseMsOf(owner.options) > pauseMs) return []
    const behind = views.filter((viewer) => lacks(later, viewer, owner, head))
    if (behind.length === 0) return []
    return [
      {
        code: 'heads-differ',
        severity: 'critical',
        summary: `Writes of ${nameOf(owner)} are missing on ${namesOf(behind)}`,
        evidence: [
          `${nameOf(owner)} is at version ${owner.head.version}`,
          ...behind.map((viewer) => describeHead(later, viewer, owner)),
        ],
        cause: 'Messages get lost, or these nodes reject the writes because of a limit or the option allow.',
        advice: 'Read rejected and syncFailures in the diagnostics of these nodes. Compare their limits.',
        nodes: idsOf([owner, ...behind]),
        runbook: 'split-brain',
      },
    ]
  })
}

function describeHead(look: Look, viewer: ExaminedNode, owner: ExaminedNode): string {
  const row = look.rowOf(viewer.id, owner.id)
  if (row === undefined) return `${nameOf(viewer)} does not know the node`
  const life = row.head?.incarnation === owner.head.incarnation ? '' : ' of an earlier incarnation'
  const held = row.head === null ? 'none of its writes' : `version ${row.head.version}${life}`
  const since = row.behindMs > 0 ? `, and has been behind for ${timeOf(row.behindMs)}` : ''
  return `${nameOf(viewer)} has ${held}${since}`
}

const refused: Check = (earlier, later) =>
  [...later.views, ...later.unanswered].flatMap((owner): Finding[] => {
    const viewers = later
      .opinionsOf(owner.id)
      .filter(({ viewer }) => refuses(earlier, viewer, owner.id) && refuses(later, viewer, owner.id))
      .map(({ viewer }) => viewer)
    if (viewers.length === 0) return []
    const own = later.viewOf(owner.id)
    // Readers miss nothing of a node that is down, unless the limit keeps it down.
    const isDown = viewers
      .map(({ id }) => later.rowOf(id, owner.id))
      .every((row) => row?.status === 'down' && (row.suspicion !== 'flooding' || own === undefined))
    return [
      {
        code: 'node-refused',
        severity: isDown ? 'info' : 'critical',
        summary: `${nameOf(owner)} exceeds a limit of ${namesOf(viewers)}, so its entries are missing or out of date there`,
        evidence: [...(own === undefined ? [] : [own]), ...viewers].map(describeLimits),
        cause: 'It has too many entries, they take too much memory, or it writes too fast.',
        advice:
          'The log of these nodes names the limit: maxEntriesPerNode, maxReplicaBytes or maxWritesPerSecond. Raise it on all nodes, or let the node track less.',
        nodes: idsOf([owner, ...viewers]),
      },
    ]
  })

const describeLimits = (view: ExaminedNode): string =>
  `${nameOf(view)} allows ${view.options.maxEntriesPerNode} entries, and ${view.options.maxWritesPerSecond} writes a second`

/** A service in the later view of one node, and in its earlier one. */
interface Count {
  readonly viewer: ExaminedNode
  readonly row: ViewedService
  readonly before: ViewedService | undefined
}

/** The views whose services are current, and their rows by service. Other findings explain a frozen or isolated view. A tracker has none. */
function countsOf(earlier: Look, later: Look) {
  const views = lasting(
    earlier,
    later,
    ({ frozen, isolated, administrators }) => !frozen && !isolated && administrators !== null,
  )
  const before = new Map(
    views.map(({ id }) => [id, new Map(earlier.viewOf(id)?.services.map((row) => [row.name, row]))]),
  )
  const counts = views.flatMap((viewer) =>
    viewer.services.map((row): Count => ({ viewer, row, before: before.get(viewer.id)?.get(row.name) })),
  )
  return { views, before, byService: groupBy(counts, ({ row }) => row.name) }
}

const zonesDisagree: Check = (earlier, later) => {
  const { views, before, byService } = countsOf(earlier, later)
  const complete = views.filter(
    ({ id, omitted }) => omitted.services === 0 && earlier.viewOf(id)?.omitted.services === 0,
  )
  return byService.flatMap(([service, counts]): Finding[] => {
    // A node on which the service has changed meanwhile may just be ahead of the others.
    const steady = counts.filter(({ row, before: was }) => row.revision === was?.revision)
    const listing = new Set(counts.map(({ viewer }) => viewer))
    const lacking = complete.filter(
      (view) => !listing.has(view) && before.get(view.id)?.has(service) !== true,
    )
    const sizes = [
      ...steady.map(({ viewer, row }) => ({ viewer, ready: row.counts.ready })),
      ...lacking.map((viewer) => ({ viewer, ready: 0 })),
    ]
    const groups = groupBy(sizes, ({ ready }) => ready).map(([ready, group]) => ({
      ready,
      viewers: group.map(({ viewer }) => viewer),
    }))
    if (groups.length < 2) return []
    return [
      {
        code: 'zones-disagree',
        severity: groups.some(({ ready }) => ready === 0) ? 'critical' : 'warning',
        summary: `Nodes disagree on the number of ready instances of ${short(service)}`,
        evidence: [
          ...groups.map(({ ready, viewers }) => `${ready} ready for ${namesOf(viewers)}${zonesOf(viewers)}`),
          ...sizes.flatMap(({ viewer }) => describeOwnLevers(viewer)),
        ],
        cause:
          'Some nodes miss writes or nodes, have a lever of their own, or refuse instances by their option authorize.',
        advice: 'Run rollcall explain for the service on a node of each group, and compare the results.',
        nodes: idsOf(groups.slice(1).flatMap(({ viewers }) => viewers)),
        service,
        runbook: 'split-brain',
      },
    ]
  })
}

const describeOwnLevers = (view: ExaminedNode): string[] =>
  view.levers.map(({ id, effect }) => `only ${nameOf(view)} has the lever ${short(id)}: ${short(effect)}`)

function zonesOf(views: readonly ExaminedNode[]): string {
  const zones = [...new Set(views.flatMap(({ zone }) => zone ?? []))]
  return zones.length === 0 ? '' : ` (zone ${listOf(zones)})`
}

const noReadyInstance: Check = (earlier, later) =>
  countsOf(earlier, later).byService.flatMap(([service, counts]): Finding[] => {
    const isReady = ({ row, before }: Count): boolean => row.counts.ready + (before?.counts.ready ?? 0) > 0
    const { row } = counts.find(({ before }) => before !== undefined) ?? {}
    if (row === undefined || counts.some(isReady)) return []
    const forMs = counts.reduce((longest, each) => Math.max(longest, each.row.unavailableMs ?? 0), 0)
    const states = Object.entries(row.counts).flatMap(([state, count]) =>
      count > 0 ? `${count} ${state}` : [],
    )
    return [
      {
        code: 'no-ready-instance',
        severity: 'critical',
        summary: `${short(service)} has no ready instance${forMs > 0 ? `, for ${timeOf(forMs)} now` : ''}`,
        evidence: [
          `its instances: ${states.join(', ') || 'none are left'}`,
          `reported by ${countOf(counts.length, 'node')}: ${namesOf(counts.map(({ viewer }) => viewer))}`,
        ],
        ...whyNotReady(row),
        nodes: [],
        service,
      },
    ]
  })

function whyNotReady({ counts }: ViewedService): Pick<Finding, 'cause' | 'advice' | 'runbook'> {
  if (counts.unready + counts.starting > 0) {
    return {
      cause:
        'The health checks of all instances fail or have not passed yet, or a lever takes the instances out.',
      advice: 'Run rollcall explain for the service, to see the reasons. Check what the probes depend on.',
      runbook: 'probes-failing',
    }
  }
  if (counts.draining > 0) {
    return {
      cause: 'All instances are draining, and no new one is ready.',
      advice: 'Start new instances. Find out why the old ones do not end.',
      runbook: 'draining-stuck',
    }
  }
  return {
    cause: 'All instances were removed, or their nodes are down.',
    advice:
      'Run rollcall why for the service, to see what changed. Start instances, unless it was removed on purpose.',
    runbook: 'zero-endpoints',
  }
}

/** Checks of what the nodes hold. */
export const REPLICA_CHECKS: readonly Check[] = [refused, headsDiffer, zonesDisagree, noReadyInstance]
