import type { Entry } from '../../core/frame.ts'
import type { Json, JsonObject } from '../../core/json.ts'
import { isRecord, printValue } from '../../base/validation.ts'
import { completeCallOptions, mapValues, NOTHING, SERVICE_DEFAULTS } from './definition.ts'
import { FIELD_FAULTS, serviceNameFault } from './validation.ts'
import type { Fault } from './validation.ts'
import type { CallOptions, Instance } from '../api/types.ts'

/** Topic of all services in the tracker. The key of an entry is the name of the service. */
export const SERVICE_TOPIC = '$service'

type FunctionMeta = { readonly timeoutMs?: number; readonly retry?: RetryMeta }
type RetryMeta = { readonly limit: number; readonly afterMs: number }

/** The checked meta of a service entry. Later versions may add fields and states. */
export type ServiceMeta = {
  readonly version: string
  readonly address?: string
  readonly functions?: { readonly [name: string]: FunctionMeta }
  readonly timeoutMs?: number
  readonly retry?: RetryMeta
  readonly metadata?: JsonObject
  readonly zone?: string
  readonly weight?: number
  readonly state?: string
  readonly reason?: string
  readonly capabilities?: { readonly [name: string]: string }
  readonly registeredAt?: number
}

/** `levers` is set only by this node. It is outside the meta, so that no peer can write it. */
export type ServiceEntry = Entry<ServiceMeta> & Pick<Instance, 'levers'>

/** The fields of an entry that an instance is made from. */
export type InstanceSource = Omit<ServiceEntry, 'topic' | 'version'>

const FAULTS: ReadonlyMap<string, (value: unknown) => Fault> = new Map(Object.entries(FIELD_FAULTS))

/**
 * Returns the entry when it is a valid service, else the reason as text. Unknown fields and states are accepted.
 *
 * @param valid - another valid entry. Fields that are equal are not checked again
 */
export function readEntry(entry: Entry<Json>, valid?: ServiceEntry): ServiceEntry | string {
  const fault =
    (entry.key === valid?.key ? undefined : keyFault(entry.key)) ?? entryFault(entry.meta, valid?.meta)
  // `entryFault` has checked every field, which the type system cannot see.
  return fault ?? (entry as ServiceEntry)
}

function keyFault(name: string): Fault {
  const fault = serviceNameFault(name)
  return fault && `its name ${fault}`
}

function entryFault(meta: Json, valid: Readonly<Record<string, unknown>> = NOTHING): string | undefined {
  if (!isRecord(meta)) return `its meta is ${printValue(meta)}: must be an object`
  const { version } = meta
  if (version === undefined) return `version is undefined: ${String(FIELD_FAULTS.version(version))}`
  // Loops over the fields that are present, not over all known ones: a new node checks 100,000 entries at once.
  for (const field in meta) {
    const value = meta[field]
    const fault = value === valid[field] ? undefined : FAULTS.get(field)?.(value)
    if (fault !== undefined) return `${field} is ${printValue(value)}: ${fault}`
  }
  return undefined
}

/** Makes the instance that readers see. It takes about 1 µs and 200 bytes, so it is made on first use. */
export function toInstance(entry: InstanceSource, nodeName: string): Instance {
  const { node, key, meta, levers } = entry
  const { timeoutMs = SERVICE_DEFAULTS.timeoutMs, retry = SERVICE_DEFAULTS.retry } = meta
  const instance: Instance = {
    id: instanceId(entry),
    name: key,
    version: meta.version,
    node,
    nodeName,
    address: meta.address,
    state: stateOf(meta),
    reason: meta.reason,
    zone: meta.zone,
    weight: meta.weight ?? SERVICE_DEFAULTS.weight,
    registeredAt: meta.registeredAt ?? 0,
    functions: meta.functions === undefined ? NOTHING : completeFunctions(meta.functions, timeoutMs, retry),
    timeoutMs,
    retry,
    capabilities: meta.capabilities ?? NOTHING,
    metadata: metadataOf(meta),
  }
  return Object.freeze(levers === undefined ? instance : { ...instance, levers })
}

type Functions = NonNullable<ServiceMeta['functions']>

/** The last result of `completeFunctions`. Instances of one service share their functions, and are often read in turn. */
let last: {
  readonly functions: Functions
  readonly timeoutMs: number
  readonly retry: RetryMeta
  readonly completed: Instance['functions']
} = { functions: NOTHING, ...SERVICE_DEFAULTS, completed: NOTHING }

function completeFunctions(functions: Functions, timeoutMs: number, retry: RetryMeta): Instance['functions'] {
  if (functions !== last.functions || timeoutMs !== last.timeoutMs || retry !== last.retry) {
    const completed = mapValues<FunctionMeta, CallOptions>(functions, (own) =>
      completeCallOptions(own, timeoutMs, retry),
    )
    last = { functions, timeoutMs, retry, completed }
  }
  return last.completed
}

/** Unique in the cluster, and stable when the instance changes. */
export const instanceId = ({
  node,
  incarnation,
  ref,
}: Pick<ServiceEntry, 'node' | 'incarnation' | 'ref'>): string => `${node}/${incarnation}/${ref}`

/** The incarnation of the node in an id of `instanceId`. */
export const incarnationOf = (id: string): number => Number(id.split('/').at(-2))

/** The node in an id of `instanceId`. */
export const ownerOf = (id: string): string => id.split('/').slice(0, -2).join('/')

export const metadataOf = (meta: ServiceMeta): JsonObject => meta.metadata ?? NOTHING

export const stateOf = (meta: ServiceMeta): string => meta.state ?? SERVICE_DEFAULTS.state

export const isReady = ({ meta }: ServiceEntry): boolean => stateOf(meta) === 'ready'

/** Whether a lever `out-of-service` acts on an entry or instance. */
export const isOutOfService = ({ levers }: Pick<Instance, 'levers'>): boolean =>
  levers?.some(({ kind }) => kind === 'out-of-service') === true

/** Whether a lever `add-instance` has made an entry. It has no owner. */
export const isAddedByLever = ({ levers }: Pick<Instance, 'levers'>): boolean =>
  levers?.some(({ kind }) => kind === 'add-instance') === true

export const hasFunction = (meta: ServiceMeta, fn: string): boolean =>
  meta.functions !== undefined && Object.hasOwn(meta.functions, fn)

export const hasCapability = ({ capabilities }: ServiceMeta, capability: string): boolean =>
  capabilities?.[capability] === 'ready'
