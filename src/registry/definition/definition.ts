import { keyOfVersion, sharedByCopies } from '../../base/copies.ts'
import type { Json, JsonObject } from '../../core/json.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { argumentError, checkKeys, isRecord } from '../../base/validation.ts'
import { metadataFault, schemaFault } from './schema.ts'
import { checkTableSizes, copyMetadata, MAX_SERVICE_BYTES } from './size.ts'
import { FIELD_FAULTS, functionNameFault, serviceNameFault, stateFault } from './validation.ts'
import type {
  CallOptions,
  FunctionSpec,
  Instance,
  InstanceState,
  RetryOptions,
  ServiceDefinition,
  ServicePatch,
  ServiceRef,
  ServiceSpec,
} from '../api/types.ts'

/** 5 s is the timeout of an OTP call. There is no retry by default, because not every call can be repeated. */
export const SERVICE_DEFAULTS = {
  timeoutMs: 5_000,
  retry: Object.freeze({ limit: 0, afterMs: 0 }) as RetryOptions,
  weight: 1,
  state: 'ready' as InstanceState,
} as const

/** Fields that can change while a service is registered. */
export const PATCH_FIELDS = [
  'address',
  'functions',
  'timeoutMs',
  'retry',
  'metadata',
  'zone',
  'weight',
  'state',
  'reason',
  'capabilities',
] as const satisfies readonly (keyof ServicePatch)[]

const SPEC_FIELDS = ['name', 'version', 'schema', ...PATCH_FIELDS] as const

const CODES: Partial<Record<(typeof SPEC_FIELDS)[number], RollcallErrorCode>> = {
  version: 'ROLLCALL_INVALID_VERSION',
  address: 'ROLLCALL_INVALID_ADDRESS',
}

export const NOTHING = Object.freeze({})

/** The functions of each definition as they were given. A patch needs to know which call options a function had itself. */
const givenFunctions = sharedByCopies(
  keyOfVersion('definitions'),
  () => new WeakMap<ServiceDefinition, Readonly<Record<string, FunctionSpec>>>(),
)

/**
 * Checks a service, fills in defaults, and freezes the result. Functions without call options get those of the service.
 *
 * Lookups accept the result in place of a name. They then know the types of its metadata and functions, and apply its `schema`.
 *
 * Throws `ROLLCALL_INVALID_VERSION`, `ROLLCALL_INVALID_ADDRESS`, `ROLLCALL_INVALID_META` (metadata that is not JSON),
 * `ROLLCALL_LIMIT_EXCEEDED` (metadata that no node can send), or `ROLLCALL_INVALID_ARGUMENT` for any other field.
 */
export function defineService<Metadata extends object = JsonObject, Fn extends string = string>(
  spec: ServiceSpec<Metadata, Fn>,
): ServiceDefinition<Metadata, Fn>
export function defineService(spec: ServiceSpec): ServiceDefinition {
  return defineWithin(spec, MAX_SERVICE_BYTES)
}

/** As `defineService`, but stops copying a service that is certainly longer than `maxBytes`. The write checks the exact size. */
export function defineWithin(spec: ServiceSpec, maxBytes: number): ServiceDefinition {
  if (isDefinition(spec)) return spec
  checkKeys('The service', spec, SPEC_FIELDS)
  checkFields(spec, maxBytes)

  const { name, version, address, zone, reason, schema } = spec
  const {
    timeoutMs = SERVICE_DEFAULTS.timeoutMs,
    weight = SERVICE_DEFAULTS.weight,
    state = SERVICE_DEFAULTS.state,
  } = spec
  const retry = spec.retry === undefined ? SERVICE_DEFAULTS.retry : copyRetry(spec.retry)
  const functions = mapValues(spec.functions, (own) => completeCallOptions(own, timeoutMs, retry))
  const capabilities = mapValues(spec.capabilities, (capability) => capability)
  const metadata = spec.metadata === undefined ? NOTHING : copyMetadata(spec, maxBytes)
  const definition = Object.freeze<ServiceDefinition>({
    name,
    version,
    address,
    functions,
    timeoutMs,
    retry,
    metadata,
    schema,
    zone,
    weight,
    state,
    reason,
    capabilities,
  })
  givenFunctions.set(
    definition,
    mapValues(spec.functions, (own) => ({ ...own, ...(own.retry && { retry: copyRetry(own.retry) }) })),
  )
  return definition
}

/**
 * Returns the definition with some fields changed. Functions without call options of their own follow the service. A new state
 * without a reason removes the old reason.
 */
export function patchService(
  definition: ServiceDefinition,
  patch: ServicePatch,
  maxBytes: number = MAX_SERVICE_BYTES,
): ServiceDefinition {
  checkKeys('The patch', patch, PATCH_FIELDS)
  const functions = givenFunctions.get(definition) ?? definition.functions
  const state = Object.hasOwn(patch, 'state') ? (patch.state ?? SERVICE_DEFAULTS.state) : definition.state
  const reason = state === definition.state ? definition.reason : undefined
  return defineWithin({ ...definition, functions, reason, ...patch }, maxBytes)
}

/** Throws `ROLLCALL_INVALID_META` unless the metadata of a service fits its schema. */
export function checkMetadata({ name, schema, metadata }: ServiceDefinition): void {
  const fault = schema && metadataFault(schema, metadata)
  if (fault === undefined) return
  const message = `The metadata of the service ${JSON.stringify(name)} does not fit its schema: ${fault}`
  throw new RollcallError('ROLLCALL_INVALID_META', message)
}

/** The meta that is sent to other nodes. Defaults are left out. `registeredAt`: ms since the epoch. */
export function toMeta(
  definition: Omit<ServiceDefinition, 'state' | 'schema'> & { readonly state: string },
  zone: string | undefined,
  registeredAt: number,
): JsonObject {
  const { version, address, functions, timeoutMs, retry, metadata, weight, state, reason, capabilities } =
    definition
  const inZone = definition.zone ?? zone
  const meta: Record<string, Json> = { version }
  if (address !== undefined) meta['address'] = address
  if (!isEmpty(functions)) meta['functions'] = functions as unknown as JsonObject
  if (timeoutMs !== SERVICE_DEFAULTS.timeoutMs) meta['timeoutMs'] = timeoutMs
  if (retry !== SERVICE_DEFAULTS.retry) meta['retry'] = { ...retry }
  if (!isEmpty(metadata)) meta['metadata'] = metadata
  if (inZone !== undefined) meta['zone'] = inZone
  if (weight !== SERVICE_DEFAULTS.weight) meta['weight'] = weight
  if (state !== SERVICE_DEFAULTS.state) meta['state'] = state
  if (reason !== undefined) meta['reason'] = reason
  if (!isEmpty(capabilities)) meta['capabilities'] = capabilities
  meta['registeredAt'] = registeredAt
  return meta
}

/** Completes the call options of a function with those of its service. Frozen. */
export function completeCallOptions(own: FunctionSpec, timeoutMs: number, retry: RetryOptions): CallOptions {
  return Object.freeze({
    timeoutMs: own.timeoutMs ?? timeoutMs,
    retry: own.retry === undefined ? retry : copyRetry(own.retry),
  })
}

/**
 * See `registry.callOptions`. Throws `ROLLCALL_INVALID_ARGUMENT` unless `instance` is an instance, and `fn` has the form
 * `name/arity`.
 */
export function callOptionsOf(
  instance: Pick<Instance, 'functions' | keyof CallOptions>,
  fn: string | undefined,
): CallOptions {
  if (!isRecord(instance) || !isRecord(instance.functions)) {
    throw argumentError(
      'The instance',
      instance,
      'must be an instance, such as the service of a lookup result',
    )
  }
  const { functions, timeoutMs, retry } = instance
  if (fn === undefined) return { timeoutMs, retry }
  const fault = functionNameFault(fn)
  if (fault !== undefined) throw argumentError('The function', fn, fault)
  return Object.hasOwn(functions, fn) ? (functions[fn] ?? instance) : { timeoutMs, retry }
}

/** Maps the values of a record. Frozen. With `Object.fromEntries`, `__proto__` stays an ordinary key. */
export const mapValues = <A, B>(
  record: Readonly<Record<string, A>> | undefined,
  map: (value: A) => B,
): Readonly<Record<string, B>> =>
  record === undefined
    ? NOTHING
    : Object.freeze(Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value)])))

/** Returns the default object itself for equal values, so that `toMeta` leaves them out. */
function copyRetry({ limit, afterMs }: RetryOptions): RetryOptions {
  const { retry } = SERVICE_DEFAULTS
  return limit === retry.limit && afterMs === retry.afterMs ? retry : Object.freeze({ limit, afterMs })
}

function isEmpty(record: object): boolean {
  for (const key in record) if (Object.hasOwn(record, key)) return false
  return true
}

const isDefinition = (spec: unknown): spec is ServiceDefinition =>
  givenFunctions.has(spec as ServiceDefinition)

/** Checking a plain description takes far longer than a lookup, so the result is kept. */
const definitionsOfSpecs = new WeakMap<object, ServiceDefinition>()

/** Checks a plain description as `defineService` does. Returns a definition, and any value that is no object, as it is. */
export function toServiceRef(service: ServiceRef): string | ServiceDefinition {
  if (typeof service !== 'object' || isDefinition(service) || !isRecord(service)) return service as string
  const known = definitionsOfSpecs.get(service)
  // The program may have changed its object. A lookup reads only these fields.
  if (
    known !== undefined &&
    known.name === service.name &&
    known.version === service.version &&
    known.schema === service.schema
  )
    return known
  const definition = defineService(service as ServiceSpec)
  definitionsOfSpecs.set(service, definition)
  return definition
}

function checkFields(spec: ServiceSpec, maxBytes: number): void {
  const name = serviceNameFault(spec.name)
  if (name !== undefined) throw argumentError('The name of the service', spec.name, name)
  const about = (field: string): string => `${field} of the service ${JSON.stringify(spec.name)}`
  const version = FIELD_FAULTS.version(spec.version)
  if (version !== undefined) throw argumentError(about('version'), spec.version, version, CODES.version)
  const schema = spec.schema === undefined ? undefined : schemaFault(spec.schema)
  if (schema !== undefined) throw argumentError(about('schema'), spec.schema, schema)
  checkTableSizes(spec, maxBytes)
  for (const field of PATCH_FIELDS) {
    const value = spec[field]
    if (value === undefined) continue
    const fault = field === 'state' ? stateFault(value) : FIELD_FAULTS[field](value)
    if (fault !== undefined) throw argumentError(about(field), value, fault, CODES[field])
  }
  if (spec.retry !== undefined) checkKeys(about('retry'), spec.retry, ['limit', 'afterMs'])
  for (const [fn, own] of Object.entries(spec.functions ?? {})) {
    checkKeys(about(`functions[${JSON.stringify(fn)}]`), own, ['timeoutMs', 'retry'])
    if (own.retry !== undefined)
      checkKeys(about(`functions[${JSON.stringify(fn)}].retry`), own.retry, ['limit', 'afterMs'])
  }
}
