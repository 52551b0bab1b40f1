import { FINDING_CODES } from '../../registry/operations/doctor/types.ts'
import { jsonResponse, queryParameter, readOperation } from './operations.ts'
import { count, flag, head, listOf, ms, object, oneOf, orNull, text } from './schemas.ts'
import type { Operation } from './types.ts'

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
    omitted: object({ nodes: count, services: count, levers: count }),
    clockOffsetMs: { type: 'number' },
    roundTripMs: ms,
  },
  ['administrators'],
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

/** `GET /v1/cluster` */
export const EXAMINE: Operation = readOperation(
  'cluster',
  'Asks all nodes what they believe, and lists what is wrong.',
  [
    queryParameter('timeoutMs', 'Longest time for the examination. Default: 10,000 or more.', {
      type: 'number',
      minimum: 1_000,
      maximum: 600_000,
    }),
  ],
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
        confirmed: flag,
      }),
    ),
  },
)
