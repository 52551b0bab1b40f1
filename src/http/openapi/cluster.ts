import { FINDING_CODES } from '../../registry/operations/doctor/types.ts'
import { jsonResponse, queryParameter, readOperation } from './operations.ts'
import { count, flag, head, listOf, ms, object, oneOf, orNull, ref, text } from './schemas.ts'
import type { Operation, Parameter } from './types.ts'

const options = object({
  broadcastPeriodMs: ms,
  downPeriodMs: ms,
  permdownPeriodMs: ms,
  maxEntriesPerNode: count,
  maxWritesPerSecond: count,
  maxMetaBytes: count,
  maxKeyBytes: count,
  maxFrameBytes: count,
  maxSyncChunkBytes: count,
  secrets: orNull(listOf({ ...text, description: 'A label such as "secret 1", never the secret.' })),
  allow: orNull({ ...text, description: 'A hash of the list.' }),
  administrators: orNull({ ...text, description: 'A hash of the list.' }),
})

const viewedNode = object(
  {
    id: text,
    name: text,
    status: text,
    reason: orNull(text),
    suspicion: orNull(text),
    silentMs: ms,
    head: orNull(head),
    behindMs: ms,
    dial: orNull({ ...text, description: 'accepted, failed or pending.' }),
    leftOut: { ...count, description: 'Entries for which the viewer had no room.' },
    unreached: { ...flag, description: 'Both are members of a pubsub, but no message passes between them.' },
  },
  ['leftOut', 'unreached'],
)

const viewedService = object({
  name: text,
  counts: object({ starting: count, ready: count, unready: count, draining: count, other: count }),
  revision: count,
  unavailableMs: orNull(ms),
})

const link = {
  node: text,
  waiting: count,
  waitingBytes: count,
  behindMs: ms,
  behind: flag,
  dropped: count,
  way: orNull({ ...text, description: 'socket or stream.' }),
}

const viewedPubSubs = object({
  names: listOf(object({ name: text, lost: count, sockets: count, streams: count })),
  links: listOf(object({ name: text, ...link })),
  omittedLinks: count,
  losses: listOf(
    object({ name: text, node: orNull(text), side: text, reason: text, count, forMs: ms, agoMs: ms }),
  ),
})

const view = object(
  {
    id: text,
    name: text,
    zone: orNull(text),
    library: text,
    addresses: listOf(text),
    options,
    head,
    isolated: flag,
    frozen: flag,
    stalledMs: ms,
    neighbours: listOf(text),
    nodes: listOf(viewedNode),
    services: listOf(viewedService),
    levers: listOf(object({ id: text, effect: text, reason: text, leftMs: ms })),
    clusterLevers: listOf(
      object({
        id: text,
        spec: { ...text, description: 'JSON.' },
        by: object({ id: text, name: text }),
        at: ms,
        leftMs: ms,
      }),
    ),
    administrators: orNull(listOf(text)),
    calls: listOf(
      object({
        service: text,
        version: text,
        calls: count,
        failures: count,
        abandoned: count,
        failing: flag,
      }),
    ),
    omittedCalls: count,
    pubsubs: viewedPubSubs,
    overdueHolds: listOf(
      object({ service: text, count, oldest: listOf(object({ key: text, reason: text, forMs: ms })) }),
    ),
    omitted: object({ nodes: count, services: count, levers: count }),
    clockOffsetMs: { type: 'number' },
    roundTripMs: ms,
  },
  ['clusterLevers', 'administrators', 'pubsubs', 'overdueHolds'],
)

const finding = object(
  {
    code: oneOf(...FINDING_CODES),
    severity: oneOf('critical', 'warning', 'info'),
    summary: text,
    evidence: listOf(text),
    cause: text,
    advice: text,
    nodes: listOf(text),
    service: text,
    runbook: text,
  },
  ['service', 'runbook'],
)

const timeoutParameter = (description: string): Parameter =>
  queryParameter('timeoutMs', description, { type: 'number', minimum: 1_000, maximum: 600_000 })

/** `GET /v1/cluster` */
export const EXAMINE: Operation = readOperation(
  'cluster',
  'Asks all nodes what they believe, and lists what is wrong.',
  [timeoutParameter('Longest time for the examination. Default: 10,000 or more.')],
  {
    '200': jsonResponse(
      'The gravest finding comes first. The first view is that of this node.',
      object({
        at: { type: 'number', description: 'Milliseconds since 1970.' },
        by: object({ id: text, name: text }),
        tookMs: ms,
        views: listOf(view),
        unanswered: listOf(object({ id: text, name: text, zone: orNull(text), reason: text, why: text })),
        findings: listOf(finding),
        reportedLevers: listOf(object({ lever: ref('Lever'), nodes: listOf(text) })),
        confirmed: flag,
      }),
    ),
  },
)

const member = object({
  node: text,
  nodeName: text,
  publishOnly: flag,
  subscribedOnly: flag,
  unknown: orNull({ ...text, description: 'Why the member told no figures.' }),
  behind: flag,
  waiting: orNull(count),
  waitingBytes: orNull(count),
  behindMs: orNull(ms),
  dropped: orNull(count),
  lost: orNull(count),
  sockets: orNull(count),
  streams: orNull(count),
  senders: listOf(object(link)),
})

const pubsub = object({
  name: text,
  members: listOf(member),
  complete: { ...flag, description: 'False: the sums may be too low.' },
  losses: listOf(object({ node: text, reason: text, count, agoMs: ms, text })),
})

/** `GET /v1/pubsubs` */
export const PUBSUBS: Operation = readOperation(
  'pubsubs',
  'Lists the members of each pubsub, and their losses.',
  [
    queryParameter('name', 'Returns only the pubsub with this name.'),
    timeoutParameter('Longest wait for the nodes. Default: 3,333 or more.'),
  ],
  { '200': jsonResponse('A figure is null if no node told it.', object({ pubsubs: listOf(pubsub) })) },
)
