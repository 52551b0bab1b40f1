import { Pool } from 'undici'
import { RollcallError } from '../base/errors.ts'
import { endpointOf, httpOriginOf } from '../registry/definition/address.ts'
import type { Registry } from '../registry/registry.ts'
import type { Instance } from '../registry/api/types.ts'
import { watchingFactory } from './connections.ts'

/**
 * What connections are for. Each use has its own pool.
 * - `shared`: usual requests
 * - `once`: requests that need a new connection
 * - `upgrade`: upgrades, which need HTTP/1.1
 */
export type PoolUse = keyof typeof OPTIONS_OF_USE

/** Connections to one instance. */
export interface InstancePool {
  readonly pool: Pool
  readonly origin: string
  /** The path of the instance's address. It comes before the path of each request. */
  readonly prefix: string
  /** When a response last began or ended, and when a request last waited here for a whole time-out. Only for a limited pool. */
  answeredAt: number
  congestedAt: number
  /** Whether a sent request has timed out since the last answer. A stall of this process makes `answeredAt` old, but does not set this. */
  hasTimedOut: boolean
}

interface InstancePools {
  readonly address: string | undefined
  /** By use and server name. A pool would close a connection each time that the name changes. */
  readonly pools: Map<string, InstancePool>
}

const OPTIONS_OF_USE = { shared: {}, once: { pipelining: 0 }, upgrade: { allowH2: false } } as const

/**
 * A connection attempt ends before the default time-out of a call, so that there is time for another instance. The call has
 * its own timer for the headers.
 */
const POOL_DEFAULTS = { connectTimeout: 2_000, headersTimeout: 0 } as const satisfies Pool.Options

/**
 * A pool of connections for each instance that is called. A process that restarts at the same address is a new instance, so it
 * never gets a connection of the old one.
 */
export class Pools {
  readonly #registry: Registry
  readonly #options: Pool.Options
  readonly #byInstance = new Map<string, InstancePools>()

  constructor(registry: Registry, options: Pool.Options) {
    this.#registry = registry
    this.#options = { ...POOL_DEFAULTS, ...options, factory: watchingFactory(options) }
  }

  /** Whether a request may have to wait for a connection of another one. */
  get isLimited(): boolean {
    return Boolean(this.#options.connections)
  }

  /** Returns an error if the instance has no address for HTTP. Throws as undici's `Pool` for invalid options. */
  of({ id, address }: Instance, use: PoolUse, servername: string | undefined): InstancePool | RollcallError {
    const key = servername === undefined ? use : `${use} ${servername}`
    const known = this.#byInstance.get(id)
    if (known?.address !== address) this.#retire(id)
    else {
      const found = known?.pools.get(key)
      if (found !== undefined) return found
    }
    const endpoint = endpointOf(address)
    const origin = endpoint && httpOriginOf(endpoint)
    if (endpoint === undefined || origin === undefined)
      return new RollcallError('ROLLCALL_INVALID_ADDRESS', 'the address must be host:port, or an HTTP URL')
    const pool = new Pool(origin, { ...this.#options, ...OPTIONS_OF_USE[use] })
    const pools = this.#byInstance.get(id)?.pools ?? new Map<string, InstancePool>()
    // No event says that a stale instance is gone. So a pool also ends with its last connection.
    const retireIfUnused = (): void => {
      const isUnused = pool.stats.connected + pool.stats.size === 0
      if (!isUnused || this.#byInstance.get(id)?.pools.get(key)?.pool !== pool) return
      if (pools.size === 1) this.#retire(id)
      else if (pools.delete(key)) pool.close(() => undefined)
    }
    pool.on('disconnect', retireIfUnused).on('connectionError', retireIfUnused)
    if (this.#byInstance.size === 0) this.#follow('on')
    const made = {
      pool,
      origin,
      prefix: endpoint.path,
      answeredAt: -Infinity,
      congestedAt: -Infinity,
      hasTimedOut: false,
    }
    this.#byInstance.set(id, { address, pools: pools.set(key, made) })
    return made
  }

  /** Whether a request has waited for a whole time-out in a pool of this instance since that time. */
  isCongested({ id }: Instance, since: number): boolean {
    return [...(this.#byInstance.get(id)?.pools.values() ?? [])].some(
      ({ congestedAt }) => congestedAt >= since,
    )
  }

  /** Whether it has answered since a request last waited there for a whole time-out. */
  hasRecovered({ id }: Instance): boolean {
    return [...(this.#byInstance.get(id)?.pools.values() ?? [])].some(
      ({ answeredAt, congestedAt }) => answeredAt > congestedAt,
    )
  }

  /** Closes all connections after their requests. Later calls open new ones. */
  readonly close = (): void => {
    for (const id of this.#byInstance.keys()) this.#retire(id)
  }

  readonly #onDown = ({ instance }: { readonly instance: Instance }): void => this.#retire(instance.id)

  /** A server that drains may wait until its connections are closed. */
  readonly #onChanged = ({ instance }: { readonly instance: Instance }): void => {
    if (instance.state === 'draining') this.#retire(instance.id)
  }

  /** Closes the connections to an instance after the requests that are under way. */
  #retire(id: string): void {
    const known = this.#byInstance.get(id)
    if (known === undefined) return
    this.#byInstance.delete(id)
    for (const { pool } of known.pools.values()) pool.close(() => undefined)
    if (this.#byInstance.size === 0) this.#follow('off')
  }

  /** Listens only while there are pools. So a caller that is no longer used can be garbage collected. */
  #follow(method: 'on' | 'off'): void {
    this.#registry[method]('service_down', this.#onDown)[method]('service_changed', this.#onChanged)
    this.#registry.tracker[method]('close', this.close)
  }
}
