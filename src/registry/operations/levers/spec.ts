import { labelFault, nameFault } from '../../../core/name.ts'
import { isRecord, printValue } from '../../../base/validation.ts'
import { FIELD_FAULTS, MAX_NAME_BYTES, numberFault, serviceNameFault } from '../../definition/validation.ts'
import type { Fault } from '../../definition/validation.ts'
import type { LeverKind, LeverScope, LeverSpec } from '../../api/levers.ts'

/** Longest time of a lever, ms. What must last longer than a day belongs into a deployment. */
export const MAX_LEVER_MS = 86_400_000

/** Levers of one node that are in force together. Each change of an instance is compared with each lever. */
export const MAX_LEVERS = 64

/** A shorter window would end before the next broadcast arrives. */
const MIN_WINDOW_MS = 1_000

/** A checked spec, frozen and without undefined fields. */
export type CheckedSpec = LeverSpec & { readonly scope: LeverScope }

type Fields = Readonly<Record<string, unknown>>

const FAULTS = {
  reason: (value) => nameFault(value, MAX_NAME_BYTES),
  forMs: (value) => numberFault(value, 1, MAX_LEVER_MS),
  scope: (value) => (value === 'cluster' || value === 'node' ? undefined : 'must be cluster or node'),
  service: serviceNameFault,
  probe: (value) =>
    labelFault(value, 2 * MAX_NAME_BYTES) ??
    (/^(?:startup|liveness|readiness|capabilities\..+)$/u.test(String(value))
      ? undefined
      : 'must be startup, liveness, readiness or capabilities.<name>'),
  instance: (value) =>
    nameFault(value, MAX_NAME_BYTES) ??
    (/.\/\d+\/\d+$/u.test(String(value)) ? undefined : 'must be the id of an instance'),
  node: (value) => labelFault(value, MAX_NAME_BYTES),
  version: FIELD_FAULTS.version,
  address: FIELD_FAULTS.address,
  zone: FIELD_FAULTS.zone,
  percent: (value) => numberFault(value, 0, 100),
  maxShare: (value) => numberFault(value, 0, 1),
  windowMs: (value) => numberFault(value, MIN_WINDOW_MS, MAX_LEVER_MS),
} as const satisfies Record<string, (value: unknown) => Fault>

type Field = keyof typeof FAULTS

const KINDS: Readonly<
  Record<LeverKind, { readonly required: readonly Field[]; readonly optional: readonly Field[] }>
> = {
  freeze: { required: [], optional: [] },
  'ignore-probe': { required: ['service'], optional: ['probe'] },
  'out-of-service': { required: [], optional: ['service', 'instance', 'node', 'version'] },
  'add-instance': { required: ['service', 'version', 'address'], optional: ['zone'] },
  shift: { required: ['percent'], optional: ['service', 'version', 'zone'] },
  'limit-removal': { required: ['service', 'maxShare', 'windowMs'], optional: [] },
}

const isKind = (kind: unknown): kind is LeverKind => typeof kind === 'string' && Object.hasOwn(KINDS, kind)

/**
 * Returns a checked copy of a spec, or the rule that it breaks as text. The spec comes from a caller or from a peer.
 * An unknown field is a fault: it may narrow the lever, so ignoring it could hit too many instances.
 */
export function readSpec(given: unknown): CheckedSpec | string {
  if (!isRecord(given)) return `it is ${printValue(given)}: must be an object`
  const present = Object.entries(given).filter(([, value]) => value !== undefined)
  const spec: Fields = { scope: 'cluster', ...Object.fromEntries(present) }
  const { kind } = spec
  if (!isKind(kind)) return `kind is ${printValue(kind)}: must be one of ${Object.keys(KINDS).join(', ')}`
  // Both functions together check every field, which the type system cannot see.
  return fieldFault(kind, spec) ?? targetFault(kind, spec) ?? (Object.freeze(spec) as unknown as CheckedSpec)
}

function fieldFault(kind: LeverKind, spec: Fields): Fault {
  const { required, optional } = KINDS[kind]
  const fields = [...required, ...optional, 'reason', 'forMs', 'scope'] as const
  const unknown = Object.keys(spec).find((name) => name !== 'kind' && !fields.includes(name as Field))
  if (unknown !== undefined) return `${kind} has no field ${printValue(unknown)}`
  for (const field of fields) {
    const value = spec[field]
    const fault = value === undefined && optional.includes(field) ? undefined : FAULTS[field](value)
    if (fault !== undefined) return `${field} is ${printValue(value)}: ${fault}`
  }
  return undefined
}

function targetFault(kind: LeverKind, { service, instance, node, version, zone }: Fields): Fault {
  if (version !== undefined && service === undefined) return 'version needs service'
  if (kind === 'shift' && (version === undefined) === (zone === undefined))
    return 'shift needs either version or zone'
  if (kind === 'out-of-service' && (service ?? instance ?? node) === undefined)
    return 'out-of-service needs service, instance or node'
  return undefined
}
