import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import type { Explanation, LookupResult } from '../../registry/api/lookups.ts'
import type { Snapshot } from '../../registry/api/watches.ts'
import { printable, printTable } from './table.ts'
import type { Columns } from './table.ts'

type Node = ReturnType<Registry['nodes']>[number]

/**
 * An instance has the state that its owner gave it, so one that hangs stays `ready`. What this node believes of the owner is in
 * `nodes`. An instance on a node that is down is listed only if it is stale, or during a freeze.
 */
function serviceColumns(nodes: readonly Node[]): Columns<Instance> {
  const doubts = new Map(nodes.map(({ id, status, suspicion }) => [id, status === 'up' ? suspicion : status]))
  return {
    name: ({ name }) => name,
    version: ({ version }) => version,
    node: ({ node, nodeName }) => nodeName || node,
    address: ({ address = '' }) => address,
    state: ({ state }) => state,
    suspicion: ({ node }) => doubts.get(node) ?? '',
    registered: ({ registeredAt }) => printTime(registeredAt),
  }
}

const NODE: Columns<Node> = {
  name: ({ name }) => name,
  node: ({ id }) => id,
  status: ({ self, status, reason }) =>
    self ? 'here' : reason === undefined ? status : `${status} (${reason})`,
  suspicion: ({ suspicion }) => suspicion ?? '',
  zone: ({ zone = '' }) => zone,
  address: ({ addresses: [first = ''] }) => first,
  entries: ({ entries }) => String(entries),
  silent: ({ silentMs }) => `${(silentMs / 1_000).toFixed(1)} s`,
}

const EXPLANATION: Columns<Explanation> = {
  returned: ({ returned }) => (returned ? 'yes' : 'no'),
  reason: ({ reason }) => reason,
  text: ({ text }) => text,
}

export const printServices = (
  instances: readonly Instance[],
  nodes: readonly Node[],
  width: number,
): string => (instances.length === 0 ? '(no services)' : printTable(instances, serviceColumns(nodes), width))

export const printNodes = (nodes: readonly Node[], width: number): string => printTable(nodes, NODE, width)

export const printExplanations = (list: readonly Explanation[], width: number): string =>
  list.length === 0 ? '(no instances)' : printTable(list, EXPLANATION, width)

/** A further line for each holder of the key. */
export const printHolders = (list: readonly Explanation[]): string =>
  list.map(({ heldSince, text }) => (heldSince === undefined ? '' : `\n${printable(text)}`)).join('')

export const printLookup = (result: LookupResult, nodes: readonly Node[], width: number): string =>
  (result.ok ? printServices([result.service], nodes, width) : `(${result.error})`) +
  printFlags(result.ok && result.stale, result.degraded)

/** Formats a snapshot as one line. */
export function printSnapshot({ service, revision, instances, stale, degraded }: Snapshot): string {
  const each = instances.map(({ version, node, nodeName }) => `${version} on ${nodeName || node}`)
  return printable(
    `${service} at revision ${revision}: ${each.join(', ') || 'no instances'}${printFlags(stale, degraded)}`,
  )
}

const printFlags = (stale: boolean, degraded: boolean): string =>
  (stale ? ' (stale)' : '') + (degraded ? ' (degraded)' : '')

/** The latest time that `Date` supports, in ms since the epoch. */
const MAX_TIME_MS = 8.64e15

/** Formats a time as `2026-01-31 13:05:00Z`. Returns '' for an invalid time, because peers can send any number. */
export const printTime = (ms: number): string =>
  ms > 0 && ms <= MAX_TIME_MS ? new Date(ms).toISOString().replace('T', ' ').replace(/\.\d+/, '') : ''
