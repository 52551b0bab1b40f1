import type { LeverKind } from '../../registry/api/levers.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import { isAddedByLever, isUsable, stateOf, usableCount, type InstanceRow, type Service } from './catalog.ts'
import { shortIdOf } from './describe-instance.ts'
import { counted, number } from './format.ts'
import type { Params } from './route.ts'

/** A field of the form. A field with `unit` is a number, which is multiplied by it. */
export interface LeverField {
  readonly name: string
  readonly label: string
  readonly isRequired?: boolean
  readonly unit?: number
  /** The least and the greatest number that a node accepts, in the unit of the label. */
  readonly range?: readonly [number, number]
  /** What a text must look like, and that rule in words. */
  readonly format?: { readonly pattern: RegExp; readonly text: string }
}

const SERVICE = { name: 'service', label: 'Service' }
const VERSION = { name: 'version', label: 'Version' }
const ZONE = { name: 'zone', label: 'Zone' }
const PROBE = {
  name: 'probe',
  label: 'Probe',
  format: {
    pattern: /^(?:startup|liveness|readiness|capabilities\..+)$/,
    text: 'startup, liveness, readiness or capabilities.<name>',
  },
}
const required = (field: LeverField): LeverField => ({ ...field, isRequired: true })

interface LeverForm {
  readonly title: string
  readonly help: string
  readonly fields: readonly LeverField[]
}

/** The levers by kind, with the fields of each. */
export const LEVER_KINDS: ReadonlyMap<string, LeverForm> = new Map<LeverKind, LeverForm>([
  [
    'out-of-service',
    {
      title: 'Take out of service',
      help: 'Lookups treat the matching instances as unready, whatever their nodes say. Fill in at least one field. A version needs a service.',
      fields: [SERVICE, VERSION, { name: 'node', label: 'Node' }, { name: 'instance', label: 'Instance id' }],
    },
  ],
  [
    'shift',
    {
      title: 'Shift lookups',
      help: 'One version or one zone gets this share of the lookups. Use it for a canary, or to drain a zone.',
      fields: [
        SERVICE,
        VERSION,
        ZONE,
        required({ name: 'percent', label: 'Percent', unit: 1, range: [0, 100] }),
      ],
    },
  ],
  [
    'ignore-probe',
    {
      title: 'Ignore a probe',
      help: 'The probes of the service still run, but do not count. A probe is startup, liveness, readiness or capabilities.<name>. Default: all.',
      fields: [required(SERVICE), PROBE],
    },
  ],
  [
    'limit-removal',
    {
      title: 'Limit removals',
      help: 'Within the window, at most this share of the instances leaves the rotation because of readiness.',
      fields: [
        required(SERVICE),
        required({ name: 'maxShare', label: 'Largest share, in percent', unit: 0.01, range: [0, 100] }),
        required({ name: 'windowMs', label: 'Window, in seconds', unit: 1_000, range: [1, 86_400] }),
      ],
    },
  ],
  [
    'add-instance',
    {
      title: 'Add an instance',
      help: 'Lookups return this address as a ready instance. Nobody probes it.',
      fields: [required(SERVICE), required(VERSION), required({ name: 'address', label: 'Address' }), ZONE],
    },
  ],
  [
    'freeze',
    {
      title: 'Freeze',
      help: 'Lookups keep the instances of this moment, and see no further change.',
      fields: [],
    },
  ],
])

/** A spec for `POST /v1/levers`, or a lever in force. */
export interface LeverData {
  /** A spec has none. */
  readonly id?: string
  readonly kind: string
  readonly scope?: string | undefined
}

/** Whether other nodes are to obey the lever. */
export const isForCluster = ({ scope }: LeverData): boolean => scope !== 'node'

/** The scope of a lever in words. */
export const whereOf = (lever: LeverData): string =>
  isForCluster(lever) ? 'for the cluster' : 'on this node only'

const valuesOf = (lever: LeverData): ReadonlyMap<string, unknown> => new Map(Object.entries(lever))

/** The spec for the values of the form. Empty fields, and those of other kinds, are left out. */
export function specOf(kind: string, values: Params): LeverData {
  const fields = (LEVER_KINDS.get(kind)?.fields ?? []).flatMap(({ name, unit }) => {
    const text = values[name]?.trim()
    return text
      ? [[name, unit === undefined ? text : Number((Number(text) * unit).toPrecision(12))] as const]
      : []
  })
  return { kind, ...Object.fromEntries(fields) }
}

/** The value of a text field. Undefined: the lever has none. */
export function textOf(lever: LeverData, field: string): string | undefined {
  const value = valuesOf(lever).get(field)
  return typeof value === 'string' ? value : undefined
}

/** What the page knows of the cluster. */
export interface Known {
  readonly services: readonly Service[]
  readonly nodes: readonly NodeInfo[]
}

/** Nodes ignore build metadata when they compare versions: `1.2.0+5` is `1.2.0`. */
const withoutBuild = (version: string): string => version.replace(/\+.*/s, '')

/** Whether an instance matches all fields of a lever. `actsOn` is the same rule on a node. */
function matcherOf(lever: LeverData): (row: InstanceRow) => boolean {
  const [service, version, zone, node, id] = ['service', 'version', 'zone', 'node', 'instance'].map((field) =>
    textOf(lever, field),
  )
  return ({ instance, nodeName }) =>
    (id ?? instance.id) === instance.id &&
    (service ?? instance.name) === instance.name &&
    (zone ?? instance.zone) === instance.zone &&
    (version === undefined || withoutBuild(version) === withoutBuild(instance.version)) &&
    (node === undefined || node === instance.node || node === nodeName)
}

/** Whether a newer shift counts in place of this one for all its instances. An instance has the marks of those that count. */
function isOverridden(lever: LeverData, services: readonly Service[]): boolean {
  if (lever.kind !== 'shift' || lever.id === undefined) return false
  const of = textOf(lever, 'version') === undefined ? 'zone' : 'version'
  const matches = matcherOf(lever)
  const matching = services.flatMap(({ rows }) => rows.filter((row) => matches(row) && !row.isStale))
  const hasOther = ({ instance }: InstanceRow): boolean =>
    instance.levers?.some(({ id, shift }) => shift?.of === of && id !== lever.id) === true
  return matching.length > 0 && matching.every(hasOther)
}

/** A warning for a lever that acts on nothing, with the likely cause. Undefined: an instance matches, or it needs none. */
export function idleWarningOf(lever: LeverData, { services, nodes }: Known): string | undefined {
  if (lever.kind === 'freeze' || lever.kind === 'add-instance') return undefined
  if (isOverridden(lever, services))
    return 'A newer shift of the same instances counts, so this lever has no effect. It acts again if that one ends first.'
  const matches = matcherOf(lever)
  // The node that owns an instance runs its probes.
  const owner =
    lever.kind === 'ignore-probe' && lever.scope === 'node' ? nodes.find(({ self }) => self) : undefined
  const actsOn = (row: InstanceRow): boolean =>
    matches(row) &&
    (owner?.id ?? row.instance.node) === row.instance.node &&
    !(lever.kind === 'ignore-probe' && isAddedByLever(row.instance))
  // Of the probes of an instance, other nodes know only those of its capabilities.
  const capability = /^capabilities\.(.+)/.exec(textOf(lever, 'probe') ?? '')?.[1]
  const hasProbe = ({ instance }: InstanceRow): boolean =>
    capability === undefined || Object.hasOwn(instance.capabilities, capability)
  if (services.some(({ rows }) => rows.some((row) => actsOn(row) && hasProbe(row)))) return undefined
  if (capability !== undefined && services.some(({ rows }) => rows.some(actsOn)))
    return `No matching instance has the capability ${capability}, so the lever has no effect. Check its spelling.`
  const cause =
    textOf(lever, 'instance') !== undefined
      ? 'If the process of the instance has restarted, it has a new instance, which this lever does not take out.'
      : owner === undefined
        ? 'Check its spelling. It acts on instances that appear later.'
        : 'On this node only, it acts only on the instances that this node has registered.'
  return `The lever matches no instance now, so it has no effect. ${cause}`
}

/** A warning for `add-instance` with a service or a zone that no node has. The lever acts, but callers may ask for another name. */
export function unknownNameWarningOf(lever: LeverData, { services, nodes }: Known): string | undefined {
  if (lever.kind !== 'add-instance') return undefined
  const [name = '', zone] = [textOf(lever, 'service'), textOf(lever, 'zone')]
  const isRegistered = ({ instance }: InstanceRow): boolean => !isAddedByLever(instance)
  const rows = services.find((service) => service.name === name)?.rows
  // A service that is listed without rows has lost its instances, so its name is right.
  if (rows === undefined || (rows.length > 0 && !rows.some(isRegistered)))
    return `No node has a service named ${name} now. Check its spelling, because only lookups of this exact name find the added instance.`
  const isInZone = (row: InstanceRow): boolean => row.instance.zone === zone && isRegistered(row)
  if (zone === undefined || nodes.some((node) => node.zone === zone)) return undefined
  return services.some((service) => service.rows.some(isInZone))
    ? undefined
    : `No node and no other instance is in the zone ${zone}. Check its spelling.`
}

/** `Mail 1.2.0 on post-1 at 10.0.0.7:25`. Undefined if the lever names no instance, or none that is known. */
function describeInstance(lever: LeverData, services: readonly Service[]): string | undefined {
  if (textOf(lever, 'instance') === undefined) return undefined
  const row = services.flatMap(({ rows }) => rows).find(matcherOf(lever))
  if (row === undefined) return undefined
  const { id, name, version, address } = row.instance
  return `${name} ${version} on ${row.nodeName}${address === undefined ? `, id ${shortIdOf(id)}` : ` at ${address}`}`
}

/** `Take out of service: service Mail, node post-1`. */
export function describeLever(lever: LeverData, { services, nodes }: Known): string {
  const kind = LEVER_KINDS.get(lever.kind)
  const values = valuesOf(lever)
  const parts = (kind?.fields ?? []).flatMap(({ name }) => {
    const value = values.get(name)
    if (typeof value === 'string') {
      if (name === 'node') return [`node ${nodes.find(({ id }) => id === value)?.name || value}`]
      if (name !== 'instance') return [`${name} ${value}`]
      const owner = nodes.find(({ id }) => value.startsWith(`${id}/`))?.name
      return [`instance ${value} (not found)${owner ? ` of node ${owner}` : ''}`]
    }
    if (typeof value !== 'number') return []
    return [
      name === 'windowMs'
        ? `within ${number(value / 1_000)} s`
        : name === 'maxShare'
          ? `at most ${number(value * 100)} %`
          : `to ${value} %`,
    ]
  })
  const target = describeInstance(lever, services) ?? parts.join(', ')
  return [kind?.title ?? lever.kind, target].filter(Boolean).join(': ')
}

/** What `out-of-service` would do to the usable instances. Undefined for the other kinds. */
export function impactOf(
  spec: LeverData,
  services: readonly Service[],
): { readonly text: string; readonly isGrave: boolean } | undefined {
  if (spec.kind !== 'out-of-service') return undefined
  const matches = matcherOf(spec)
  let taken = 0
  let takenSuspected = 0
  let hasSuspected = false
  const emptied: string[] = []
  for (const { name, rows } of services) {
    const matching = rows.filter(matches)
    taken += usableCount(matching)
    takenSuspected += matching.filter((row) => stateOf(row) === 'suspected').length
    // Lookups return a suspected instance if there is no other one. So to take it out can empty a service too.
    if (!matching.some(({ instance }) => instance.state === 'ready')) continue
    const left = rows.filter((row) => !matches(row))
    if (left.some(isUsable)) continue
    emptied.push(name)
    hasSuspected ||= left.some((row) => stateOf(row) === 'suspected')
  }
  const names = emptied.length > 3 ? counted(emptied.length, 'service') : emptied.join(', ')
  const counts = [
    taken > 0 && counted(taken, 'ready instance'),
    takenSuspected > 0 && counted(takenSuspected, 'suspected instance'),
  ].filter(Boolean)
  const sentences = [
    counts.length === 0 ? 'No ready instance matches now.' : `It takes out ${counts.join(' and ')}.`,
    names !== '' && `${names} will have no ready instance.`,
    hasSuspected && 'Calls will go to suspected instances, which may hang.',
  ]
  return { text: sentences.filter(Boolean).join(' '), isGrave: names !== '' }
}
