import { EXPLAIN_REASONS } from '../requests/explain-reasons.ts'
import type { DownReason, Suspicion } from '../../tracker/types.ts'
import type { Schema } from './types.ts'

export const text: Schema = { type: 'string' }
export const flag: Schema = { type: 'boolean' }
export const count: Schema = { type: 'integer', minimum: 0 }
export const ms: Schema = { type: 'number', minimum: 0, description: 'Milliseconds.' }

export const oneOf = (...values: readonly string[]): Schema => ({ type: 'string', enum: values })
export const listOf = (items: Schema): Schema => ({ type: 'array', items })
export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` })
/** One of the keys. The values say what they mean. */
function explained(meanings: Readonly<Record<string, string>>): Schema {
  const texts = Object.entries(meanings).map(([value, meaning]) => `${value}: ${meaning}.`)
  return { ...oneOf(...Object.keys(meanings)), description: texts.join(' ') }
}
export const orNull = (schema: Schema): Schema => ({ anyOf: [schema, { type: 'null' }] })
const mapOf = (values: Schema): Schema => ({ type: 'object', additionalProperties: values })

/** An object with these properties. All are required, except those in `optional`. */
export const object = (
  properties: Readonly<Record<string, Schema>>,
  optional: readonly string[] = [],
): Schema => ({
  type: 'object',
  properties,
  required: Object.keys(properties).filter((name) => !optional.includes(name)),
})

const callOptions = { timeoutMs: ms, retry: object({ limit: count, afterMs: ms }) }
const metadata: Schema = { type: 'object', additionalProperties: true }
const amount = object({ messages: count, bytes: count })
const traffic = object({ sent: amount, received: amount })
const sync = object({ begun: count, failed: count, frames: count })
export const head = object({ incarnation: count, version: count })
export const state: Schema = oneOf('starting', 'ready', 'unready', 'draining')
const downReason = explained({
  silent: 'not heard for too long',
  refused: 'its port refuses connections',
  left: 'it closed',
  replaced: 'it restarted, or another node took its place',
  disallowed: 'the option allow does not list it',
} satisfies Record<DownReason, string>)
const suspicion = explained({
  unanswered: 'it does not answer',
  unreachable: 'it cannot be reached',
  flooding: 'it writes too fast or has too many entries, so its last state stays',
  flapping: 'it goes down too often',
} satisfies Record<Suspicion, string>)

/** Fields of a service that its client sets. */
const spec = {
  name: { ...text, minLength: 1, description: 'At most 256 bytes, without control characters.' },
  version: { ...text, description: 'A semantic version, such as 2.1.0.' },
  address: { ...text, description: 'A URL, or host:port.' },
  functions: mapOf(object(callOptions, ['timeoutMs', 'retry'])),
  ...callOptions,
  metadata,
  zone: text,
  weight: { type: 'number', minimum: 0 },
  state,
  reason: { ...text, description: 'Why the service is in this state. At most 64 bytes.' },
  capabilities: mapOf(text),
} as const satisfies Readonly<Record<string, Schema>>

const leverKind = oneOf('freeze', 'ignore-probe', 'out-of-service', 'add-instance', 'shift', 'limit-removal')
const percent: Schema = { type: 'number', minimum: 0, maximum: 100 }

/** The kind of a lever decides which of these fields it has. */
const leverTarget = {
  service: text,
  probe: text,
  instance: text,
  node: text,
  version: text,
  address: text,
  zone: text,
  percent,
  maxShare: { type: 'number', minimum: 0, maximum: 1 },
  windowMs: ms,
} as const satisfies Readonly<Record<string, Schema>>

const lever = { kind: leverKind, reason: text, forMs: ms, scope: oneOf('cluster', 'node'), ...leverTarget }

const instance = {
  id: text,
  node: text,
  nodeName: text,
  ...spec,
  functions: mapOf(object(callOptions)),
  state: { ...text, description: 'starting, ready, unready or draining. Later versions may add states.' },
  registeredAt: { type: 'number', description: 'Time of the registration, in milliseconds since 1970.' },
  levers: listOf(
    object(
      { id: text, kind: leverKind, reason: text, shift: object({ of: oneOf('version', 'zone'), percent }) },
      ['shift'],
    ),
  ),
} as const satisfies Readonly<Record<string, Schema>>

/** Component schemas of the document, by name. */
export const SCHEMAS: Readonly<Record<string, Schema>> = {
  Instance: object(instance, ['address', 'zone', 'reason', 'levers']),
  Lever: object(
    { id: text, ...lever, by: object({ id: text, name: text }), at: ms, leftMs: ms, until: ms },
    Object.keys(leverTarget),
  ),
  LeverBody: { ...object(lever, ['scope', ...Object.keys(leverTarget)]), additionalProperties: false },
  Node: object(
    {
      id: text,
      name: text,
      self: flag,
      status: oneOf('up', 'down'),
      reason: downReason,
      incarnation: count,
      addresses: listOf(text),
      zone: text,
      library: text,
      entries: count,
      silentMs: ms,
      suspicion,
    },
    ['reason', 'zone', 'suspicion'],
  ),
  Hit: object({ ok: { const: true }, service: ref('Instance'), stale: flag, degraded: flag }),
  Snapshot: object({
    service: text,
    epoch: text,
    revision: count,
    instances: listOf(ref('Instance')),
    stale: flag,
    degraded: flag,
    reset: flag,
  }),
  Explanation: object(
    {
      instance: ref('Instance'),
      node: text,
      returned: flag,
      reason: oneOf(...EXPLAIN_REASONS),
      text,
      heldSince: { type: 'number', description: 'Since when it holds the given key, in ms since the epoch.' },
      heldKeys: count,
    },
    ['instance', 'heldSince', 'heldKeys'],
  ),
  Registration: object({ id: text, leaseMs: ms, instance: ref('Instance') }),
  RegistrationBody: {
    ...object(
      { ...spec, leaseMs: { type: 'number', minimum: 1_000, maximum: 86_400_000 } },
      Object.keys(spec).filter((field) => !['name', 'version'].includes(field)),
    ),
    additionalProperties: false,
  },
  RenewalBody: { ...object({ state, reason: text }, ['state', 'reason']), additionalProperties: false },
  DrainBody: {
    ...object({ settleMs: ms, graceMs: ms }, ['settleMs', 'graceMs']),
    additionalProperties: false,
  },
  TargetGroup: object({ targets: listOf(text), labels: mapOf(text) }),
  DiscoveryRequest: {
    ...object(
      {
        resource_names: {
          ...listOf(text),
          description: 'Names of services. Each may have a query, as in Billing?version=2.0.0.',
        },
        version_info: { ...text, description: 'The version of the last response.' },
      },
      ['resource_names', 'version_info'],
    ),
    additionalProperties: true,
  },
  Problem: object(
    {
      type: { const: 'about:blank' },
      title: text,
      status: { type: 'integer' },
      detail: text,
      code: { ...text, pattern: '^ROLLCALL_' },
    },
    [],
  ),
  Miss: object({
    type: { const: 'about:blank' },
    title: text,
    status: { type: 'integer' },
    detail: text,
    code: oneOf('noservice', 'noversion', 'nofunction', 'noinstance'),
    degraded: flag,
  }),
  Diagnostics: object({
    closed: flag,
    self: object({ id: text, name: text, incarnation: count, version: count, beat: count, entries: count }),
    nodes: listOf(
      object(
        {
          id: text,
          name: text,
          status: oneOf('up', 'down', 'joining'),
          reason: orNull(downReason),
          silentMs: ms,
          head: orNull(head),
          latest: head,
          behind: flag,
          behindMs: ms,
          leftOut: count,
          unreached: flag,
          neighbour: flag,
          peerReport: orNull(object({ head: orNull(head), agoMs: ms })),
          suspicion: orNull(suspicion),
          probes: orNull(object({ asked: count, unanswered: count, roundTripMs: orNull(ms) })),
        },
        ['leftOut', 'unreached'],
      ),
    ),
    traffic: object({ gossip: traffic, sync: traffic }),
    gaps: count,
    pubsub: object({ sent: count, received: count, lost: count, dropped: count, gaps: count }),
    disallowed: count,
    syncs: mapOf(sync),
    syncFailures: listOf(object({ peer: text, cause: text, code: text, message: text, agoMs: ms })),
    rejected: mapOf(count),
    problems: mapOf(count),
    lateTicks: object({ lastMs: ms, worstMs: ms, ticks: count }),
    suspicions: object({ suspected: count, flapping: count }),
    awareness: count,
    dials: listOf(object({ where: text, failures: count, nextInMs: orNull(ms), lastFailure: orNull(text) })),
    seeds: listOf(object({ where: text, own: flag, lastFailure: orNull(text) })),
    alone: flag,
    services: object({ registrations: count, rejected: count, unauthorized: count, outliers: count }),
    levers: object({ inForce: count, rejected: count }),
    watches: object({ readers: count, snapshots: count, coalesced: count, lateMs: ms }),
    lookups: mapOf(count),
    calls: mapOf(object({ ok: count, error: count })),
    serverErrors: mapOf(count),
    resolvers: object({ ageMs: ms, staleUses: count }),
  }),
}
