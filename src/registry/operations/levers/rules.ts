import type { NodeId } from '../../../core/frame.ts'
import { instanceId, SERVICE_TOPIC, stateOf, type ServiceEntry } from '../../definition/instance.ts'
import { compareVersions } from '../../versions/version.ts'
import type { Order } from './order-book.ts'
import type { LeverMark } from '../../api/levers.ts'
import type { NodeView } from '../../state/node-states.ts'

/** An order that acts on instances, with the mark that they get. */
export interface Rule extends Order {
  readonly mark: LeverMark
  /** Undefined: it may act on every service. */
  readonly service: string | undefined
}

export function toRule(order: Order): Rule {
  const { id, spec } = order
  const { kind, reason } = spec
  const of = 'version' in spec ? 'version' : 'zone'
  const shift = kind === 'shift' && { shift: Object.freeze({ of, percent: spec.percent }) }
  const service = 'service' in spec ? spec.service : undefined
  return { ...order, service, mark: Object.freeze({ id, kind, reason, ...shift }) }
}

/** An added instance has no node. It must not share the fate of its administrator, who may be cut off. */
const nodeOf = (leverId: string): NodeId => `lever:${leverId}`

/** The instance that a rule adds. Undefined for other kinds. */
export function addedEntry({ id, spec, at }: Rule): ServiceEntry | undefined {
  if (spec.kind !== 'add-instance') return undefined
  const { service: key, version, address, zone } = spec
  const meta = Object.freeze({ version, address, registeredAt: at, ...(zone !== undefined && { zone }) })
  return Object.freeze({
    node: nodeOf(id),
    incarnation: 1,
    ref: 1,
    version: 1,
    topic: SERVICE_TOPIC,
    key,
    meta,
  })
}

/** Whether a rule acts on an instance. A `limit-removal` does not decide that alone: see `RemovalLimit`. */
export function actsOn(rule: Rule, entry: ServiceEntry, nodes: NodeView): boolean {
  const { id, spec, service, by } = rule
  if (service !== undefined && service !== entry.key) return false
  const { node, meta } = entry
  switch (spec.kind) {
    case 'out-of-service':
      return (
        (spec.node === undefined || spec.node === node || spec.node === nodes.nameOf(node)) &&
        (spec.version === undefined || compareVersions(spec.version, meta.version) === 0) &&
        (spec.instance === undefined ||
          (spec.instance.startsWith(node) && spec.instance === instanceId(entry)))
      )
    case 'shift':
      return spec.version === undefined
        ? spec.zone === meta.zone
        : compareVersions(spec.version, meta.version) === 0
    case 'ignore-probe':
      return spec.scope === 'cluster' || node === by.id
    case 'add-instance':
      return node === nodeOf(id)
    case 'freeze':
    case 'limit-removal':
      return false
  }
}

/** The entry as readers see it under these levers. A drain always shows. */
export function withMarks(entry: ServiceEntry, levers: readonly LeverMark[]): ServiceEntry {
  const has = (kind: LeverMark['kind']): boolean => levers.some((mark) => mark.kind === kind)
  let { meta } = entry
  if (has('limit-removal')) meta = { ...meta, state: 'ready' }
  if (has('out-of-service') && stateOf(meta) !== 'draining')
    meta = { ...meta, state: 'unready', reason: 'out-of-service' }
  return Object.freeze({ ...entry, meta: Object.freeze(meta), levers: Object.freeze(levers) })
}
