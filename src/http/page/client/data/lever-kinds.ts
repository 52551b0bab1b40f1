import type { LeverKind } from '../../../../registry/api/levers.ts'
import { readyCount, type Service } from './catalog.ts'
import { counted, duration, number } from './format.ts'
import type { Params } from './route.ts'

/** A field of the form. A field with `unit` is a number, which is multiplied by it. */
interface LeverField {
  readonly name: string
  readonly label: string
  readonly isRequired?: boolean
  readonly unit?: number
}

const SERVICE = { name: 'service', label: 'Service' }
const VERSION = { name: 'version', label: 'Version' }
const ZONE = { name: 'zone', label: 'Zone' }
const required = (field: LeverField): LeverField => ({ ...field, isRequired: true })

interface LeverForm {
  readonly title: string
  readonly help: string
  readonly fields: readonly LeverField[]
}

/** The levers by kind, with the fields of each. The server checks the values. */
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
      fields: [SERVICE, VERSION, ZONE, required({ name: 'percent', label: 'Percent', unit: 1 })],
    },
  ],
  [
    'ignore-probe',
    {
      title: 'Ignore a probe',
      help: 'The probes of the service still run, but do not count. A probe is startup, liveness, readiness or capabilities.<name>. Default: all.',
      fields: [required(SERVICE), { name: 'probe', label: 'Probe' }],
    },
  ],
  [
    'limit-removal',
    {
      title: 'Limit removals',
      help: 'Within the window, at most this share of the instances leaves the rotation because of readiness.',
      fields: [
        required(SERVICE),
        required({ name: 'maxShare', label: 'Largest share, in percent', unit: 0.01 }),
        required({ name: 'windowMs', label: 'Window, in seconds', unit: 1_000 }),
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
  readonly kind: string
  readonly scope?: string | undefined
}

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

/** `Take out of service: service Mail, node post-1`. `nameOf` gives the name of a node. */
export function describeLever(lever: LeverData, nameOf: (node: string) => string): string {
  const kind = LEVER_KINDS.get(lever.kind)
  const values = valuesOf(lever)
  const parts = (kind?.fields ?? []).flatMap(({ name }) => {
    const value = values.get(name)
    if (typeof value === 'string') return [`${name} ${name === 'node' ? nameOf(value) : value}`]
    if (typeof value !== 'number') return []
    return [
      name === 'windowMs'
        ? `within ${duration(value)}`
        : name === 'maxShare'
          ? `at most ${number(value * 100)} %`
          : `to ${value} %`,
    ]
  })
  return [kind?.title ?? lever.kind, parts.join(', ')].filter(Boolean).join(': ')
}

/** What `out-of-service` would do to the instances that are ready now. Undefined for the other kinds. */
export function impactOf(
  spec: LeverData,
  services: readonly Service[],
): { readonly text: string; readonly isGrave: boolean } | undefined {
  if (spec.kind !== 'out-of-service') return undefined
  const [service, version, node, id] = ['service', 'version', 'node', 'instance'].map((field) =>
    textOf(spec, field),
  )
  let taken = 0
  const emptied: string[] = []
  for (const { name, rows } of services) {
    if (service !== undefined && name !== service) continue
    const count = readyCount(
      rows.filter(
        ({ instance, nodeName }) =>
          (id ?? instance.id) === instance.id &&
          (version ?? instance.version) === instance.version &&
          (node === undefined || node === instance.node || node === nodeName),
      ),
    )
    taken += count
    if (count > 0 && count === readyCount(rows)) emptied.push(name)
  }
  const names = emptied.length > 3 ? counted(emptied.length, 'service') : emptied.join(', ')
  const text =
    taken === 0 ? 'No ready instance matches now.' : `It takes out ${counted(taken, 'ready instance')}.`
  return {
    text: names === '' ? text : `${text} ${names} will have no ready instance.`,
    isGrave: names !== '',
  }
}
