import { MAX_REASON_BYTES } from '../../core/frame.ts'
import { labelFault, nameFault } from '../../core/name.ts'
import { isRecord, MAX_TIMER_MS, printValue } from '../../base/validation.ts'
import { INSTANCE_STATES } from '../api/types.ts'
import { parseVersion } from '../versions/version.ts'

/** A service name is a key of the tracker: this is its default limit. */
export const MAX_NAME_BYTES = 256

/** Every browser and server accepts URLs of this length. */
const MAX_ADDRESS_BYTES = 2_048

/** More retries are surely a mistake: they would be an attack on the service. */
const MAX_RETRIES = 1_000

/** `name/arity`, as in Erlang, where an arity is at most 255. */
const FUNCTION = /^.+\/(?:\d|[1-9]\d|1\d\d|2[0-4]\d|25[0-5])$/u

// `new URL` accepts too much for `host:port`: schemes, users and paths must not pass.
const HOST_AND_PORT = /^(?:\[[\da-f:.]+\]|[^\s:/?#@[\]]+):[1-9]\d{0,4}$/iu

/** The usual address: IPv4, and a port below 60,000. It does not need the slower check by `URL`. */
const IPV4_AND_PORT =
  /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d):(?:[1-5]\d{4}|[1-9]\d{0,3})$/

/** The rule that a value breaks, with the position inside the value; undefined when it is valid. */
export type Fault = string | undefined

/** Why this is not a valid name of a service; undefined when it is. */
export const serviceNameFault = (value: unknown): Fault => labelFault(value, MAX_NAME_BYTES)

/** Checks of each field of a service, from a caller or from a peer. Optional fields are checked only when present. */
export const FIELD_FAULTS = {
  version: (value) =>
    typeof value === 'string' && parseVersion(value) !== undefined
      ? undefined
      : 'must be a semantic version (major.minor.patch)',
  address: addressFault,
  functions: functionsFault,
  timeoutMs: (value) => numberFault(value, 1, MAX_TIMER_MS),
  retry: retryFault,
  metadata: (value) => (isRecord(value) ? undefined : 'must be an object'),
  zone: (value) => labelFault(value, MAX_NAME_BYTES),
  weight: (value) => numberFault(value, 0, Number.MAX_SAFE_INTEGER),
  state: (value) => nameFault(value, MAX_NAME_BYTES),
  reason: (value) => nameFault(value, MAX_REASON_BYTES),
  capabilities: capabilitiesFault,
  registeredAt: (value) => numberFault(value, 0, Number.MAX_SAFE_INTEGER),
} as const satisfies Record<string, (value: unknown) => Fault>

/** As `name/arity`. */
export const functionNameFault = (value: unknown): Fault =>
  labelFault(value, MAX_NAME_BYTES) ??
  (FUNCTION.test(String(value)) ? undefined : 'must be name/arity, with an arity from 0 to 255')

export const stateFault = (value: unknown): Fault =>
  (INSTANCE_STATES as readonly unknown[]).includes(value)
    ? undefined
    : `must be one of ${INSTANCE_STATES.join(', ')}`

export function numberFault(value: unknown, min: number, max: number): Fault {
  return typeof value === 'number' && value >= min && value <= max
    ? undefined
    : `must be a number from ${min} to ${max}`
}

function addressFault(value: unknown): Fault {
  if (typeof value === 'string' && IPV4_AND_PORT.test(value)) return undefined
  const fault = nameFault(value, MAX_ADDRESS_BYTES)
  if (fault !== undefined) return fault
  const text = String(value)
  if (text.includes('://')) return URL.canParse(text) ? undefined : 'must be a valid URL'
  if (!HOST_AND_PORT.test(text)) return 'must be a URL, or host:port with a port from 1 to 65535'
  return URL.canParse(`http://${text}`) ? undefined : 'its host or port is not valid'
}

function retryFault(value: unknown): Fault {
  if (!isRecord(value)) return 'must be an object of limit and afterMs'
  const limit = numberFault(value['limit'], 0, MAX_RETRIES)
  if (limit !== undefined || !Number.isInteger(value['limit'])) {
    return `limit is ${printValue(value['limit'])}: must be a whole number from 0 to ${MAX_RETRIES}`
  }
  const afterMs = numberFault(value['afterMs'], 0, MAX_TIMER_MS)
  return afterMs && `afterMs is ${printValue(value['afterMs'])}: ${afterMs}`
}

/** An object of names and values. Binary data is none, and listing a key for each of its bytes could fill the heap. */
export const isTable = (value: unknown): value is Readonly<Record<string, unknown>> =>
  isRecord(value) && !(ArrayBuffer.isView(value) && 0 in value)

function functionsFault(value: unknown): Fault {
  if (!isTable(value)) return 'must be an object of name/arity and call options'
  for (const [name, options] of Object.entries(value)) {
    const fault = functionNameFault(name) ?? callFault(options)
    if (fault !== undefined) return `${printValue(name)}: ${fault}`
  }
  return undefined
}

function callFault(value: unknown): Fault {
  if (!isRecord(value)) return 'must be an object of timeoutMs and retry'
  const { timeoutMs, retry } = value
  const timeout = timeoutMs === undefined ? undefined : FIELD_FAULTS.timeoutMs(timeoutMs)
  if (timeout !== undefined) return `timeoutMs is ${printValue(timeoutMs)}: ${timeout}`
  const again = retry === undefined ? undefined : retryFault(retry)
  return again && `retry is ${printValue(retry)}: ${again}`
}

function capabilitiesFault(value: unknown): Fault {
  if (!isTable(value)) return 'must be an object of names and states'
  for (const [name, state] of Object.entries(value)) {
    const fault = labelFault(name, MAX_NAME_BYTES) ?? nameFault(state, MAX_NAME_BYTES)
    if (fault !== undefined) return `${printValue(name)}: ${fault}`
  }
  return undefined
}
