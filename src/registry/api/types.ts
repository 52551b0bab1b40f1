import type { NodeId } from '../../core/frame.ts'
import type { JsonObject } from '../../core/json.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import type { LeverMark } from './levers.ts'

/** States that this version knows. A later version may send others; such an instance is not `ready`. */
export const INSTANCE_STATES = ['starting', 'ready', 'unready', 'draining'] as const

export type InstanceState = (typeof INSTANCE_STATES)[number]

/** How a caller repeats a failed call. */
export interface RetryOptions {
  /** Number of retries after the first attempt. 0: no retry. */
  readonly limit: number
  /** Wait before each retry, ms. */
  readonly afterMs: number
}

/** Timeout and retries of a call. The owner of the service declares them; callers read them from the instance. */
export interface CallOptions {
  readonly timeoutMs: number
  readonly retry: RetryOptions
}

/** Call options of one function. Missing ones are those of its service. */
export type FunctionSpec = Partial<CallOptions>

/**
 * A [Standard Schema](https://standardschema.dev) for the metadata of a service, such as one of zod, valibot or arktype. It must
 * be synchronous. It only checks: readers get the metadata as it was published.
 */
export interface MetadataSchema<Metadata = unknown> {
  readonly '~standard': {
    readonly validate: (value: unknown) => SchemaResult | Promise<SchemaResult>
    readonly types?: { readonly input: Metadata } | undefined
  }
}

interface SchemaResult {
  readonly issues?:
    | readonly {
        readonly message: string
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
      }[]
    | undefined
}

/**
 * Names a service in a lookup: its name, the result of `defineService`, or a plain object such as `{ name, version }`. An object also
 * gives the default requirement, types and a schema.
 */
export type ServiceRef = string | ServiceDefinition<object> | ServiceSpec<object>

/** The type of the metadata of a service. For a name it is any JSON object. */
export type MetadataOf<Service> = Service extends { readonly metadata: infer Metadata }
  ? Metadata
  : JsonObject

/** The names of the functions of a service. For a name they are any string. */
export type FunctionOf<Service> = Service extends { readonly functions: infer All }
  ? keyof All & string
  : string

/** Describes a service to register. `defineService` checks and freezes it; `registry.register` accepts both forms. */
export interface ServiceSpec<Metadata extends object = JsonObject, Fn extends string = string> {
  /** Any non-empty Unicode string without control characters, at most 256 bytes. */
  readonly name: string
  /** A full semantic version: `2.1.0`, `2.1.0-rc.1`. */
  readonly version: string
  /** The address for callers: a URL, or `host:port`. */
  readonly address?: string | undefined
  /** Functions by `name/arity`, with their call options. `timeoutMs` and `retry` below are the defaults. */
  readonly functions?: Readonly<Record<Fn, FunctionSpec>> | undefined
  /** Default for all functions. Default 5,000, the timeout of an OTP call. */
  readonly timeoutMs?: number | undefined
  /** Default for all functions. Default: no retry. */
  readonly retry?: RetryOptions | undefined
  /** Any JSON object. */
  readonly metadata?: Metadata | undefined
  /** Checks the metadata in `register`, and in lookups that are given this definition. It is not sent to other nodes. */
  readonly schema?: MetadataSchema<Metadata> | undefined
  /** Default: the zone of the node. */
  readonly zone?: string | undefined
  /**
   * Share of the load, for the balances `weighted`, `hash` and `owner`. 0 or more. With 0, it is used only when no other
   * usable instance matches, in any version. Default 1.
   */
  readonly weight?: number | undefined
  /** Default `ready`. Lookups return only ready instances, unless their options say otherwise. */
  readonly state?: InstanceState | undefined
  /** The reason for the state, for people. At most 64 bytes. */
  readonly reason?: string | undefined
  /** State by capability, such as `{ write: 'ready' }`. Lookups can require a capability to be `ready`. */
  readonly capabilities?: Readonly<Record<string, string>> | undefined
}

/** Fields that can change while the service is registered. `undefined` resets a field to its default. */
export type ServicePatch = Omit<ServiceSpec, 'name' | 'version' | 'schema'>

/** A checked service with all defaults filled in. Deep-frozen, except for its schema. */
export interface ServiceDefinition<Metadata extends object = JsonObject, Fn extends string = string> {
  readonly name: string
  readonly version: string
  readonly address: string | undefined
  /** Complete call options by `name/arity`. */
  readonly functions: Readonly<Record<Fn, CallOptions>>
  /** For functions that are not listed. */
  readonly timeoutMs: number
  readonly retry: RetryOptions
  readonly metadata: Metadata
  readonly schema: MetadataSchema<Metadata> | undefined
  readonly zone: string | undefined
  readonly weight: number
  readonly state: InstanceState
  readonly reason: string | undefined
  readonly capabilities: Readonly<Record<string, string>>
}

/** One registered instance of a service, as this node sees it. Deep-frozen plain data; a change creates a new object. */
export interface Instance<Service = string> extends Omit<ServiceDefinition, 'state' | 'metadata' | 'schema'> {
  readonly metadata: MetadataOf<Service>
  /** Unique in the cluster. Stays the same when the instance changes. */
  readonly id: string
  readonly node: NodeId
  /** Name of the node; '' while it is not known yet. */
  readonly nodeName: string
  /** One of `INSTANCE_STATES`, or one of a later version. */
  readonly state: InstanceState | (string & {})
  /** Time of registration, ms since the epoch, on the clock of its node. */
  readonly registeredAt: number
  /** The levers that act on this instance, oldest first. Absent if there are none. */
  readonly levers?: readonly LeverMark[]
}

/**
 * Decides whether a node may publish an instance. `true`: yes. `false`: no. `{ zone }`: yes, and the instance is in this
 * zone, whatever its node says.
 *
 * Only `node.id` is proven. The owner chooses everything else in `node` and `instance`.
 */
export type Authorize = (
  node: NodeInfo,
  instance: Instance,
) => boolean | { readonly zone: string | undefined }

export type { Logger } from '../../tracker/log/logger.ts'
