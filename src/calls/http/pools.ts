import type { Pool } from 'undici'
import { RollcallError } from '../../base/errors.ts'
import { queueMicrotask } from '../../base/timers.ts'
import { endpointOf, httpOriginOf } from '../../registry/definition/address.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import { closedWhenUsed, openPool, type Connections, type OpenSimulated } from './connections.ts'
import type { PoolOptions } from './options.ts'
import { Slots } from './slots.ts'

/**
 * What connections are for. Each use has its own pool, and only the first has a limit.
 * - `shared`: usual requests
 * - `once`: requests that need a new connection
 * - `upgrade`: upgrades, which need HTTP/1.1
 */
export type PoolUse = keyof typeof OPTIONS_OF_USE

export interface InstancePool extends Connections {
  readonly origin: string
  /** The path of the instance's address. It comes before the path of each request. */
  readonly prefix: string
  /** Whether it may speak HTTP/2, which can refuse a request that was sent. */
  readonly mayRefuse: boolean
}

interface InstancePools {
  readonly address: string | undefined
  /** By use and server name. A pool would close a connection each time that the name changes. */
  readonly pools: Map<string, InstancePool>
}

const OPTIONS_OF_USE = {
  shared: {},
  once: { pipelining: 0, connections: null },
  upgrade: { allowH2: false, useH2c: false, connections: null },
} as const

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
  readonly #options: PoolOptions
  readonly #byInstance = new Map<string, InstancePools>()
  readonly #slots = new Map<string | undefined, Slots>()

  constructor(registry: Registry, options: PoolOptions) {
    this.#registry = registry
    // A `Pool` reads `useH2c` only outside `h2Options`, although undici documents it inside.
    const useH2c = options.h2Options?.useH2c ?? options.useH2c ?? false
    this.#options = { ...POOL_DEFAULTS, ...options, useH2c, allowH2: options.allowH2 ?? useH2c }
  }

  /** Those of the shared pools with this server name. Undefined if their connections have no limit. */
  slotsOf(servername: string | undefined): Slots | undefined {
    if (!this.#options.connections) return undefined
    return this.#slots.getOrInsertComputed(
      servername,
      () => new Slots((onChange) => this.#registry.internals.lookups.follow(onChange)),
    )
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
    const pools = this.#byInstance.get(id)?.pools ?? new Map<string, InstancePool>()
    const slots = use === 'shared' ? this.slotsOf(servername) : undefined
    const isCurrent = (): boolean => this.#byInstance.get(id)?.pools.get(key) === made
    let isFull = false
    const free = (): void => {
      if (!isFull) return
      isFull = false
      // This runs inside an event of undici, in the async context of the request that has just ended. A waiting request
      // that was sent from here would be written in that context.
      queueMicrotask(() => slots?.freed(id))
    }
    const unused = (): void => {
      // Pools usually close at `service_down`. A stale instance is called after that event, and no later one says that
      // it is gone. So a pool also closes with its last connection.
      if (!isCurrent()) return
      if (pools.size === 1) this.#retire(id)
      else if (pools.delete(key)) made.close()
    }
    const options = { ...this.#options, ...OPTIONS_OF_USE[use] }
    const events = { drained: free, unused, closedWhenUsed }
    const { transport } = this.#registry.internals.local
    const simulated = transport.simulatedServer?.(origin) as OpenSimulated | undefined
    const connections = simulated?.(options, events) ?? openPool(origin, options, events)
    const made: InstancePool = {
      origin,
      prefix: endpoint.path,
      mayRefuse: (endpoint.scheme === 'https' ? options.allowH2 : options.useH2c) === true,
      followHttp2: connections.followHttp2,
      dispatch(request, handler) {
        const hasRoom = connections.dispatch(request, handler)
        isFull = !hasRoom && slots !== undefined
        if (isFull) slots?.filled(id)
        return hasRoom
      },
      close() {
        connections.close()
        free()
      },
    }
    if (this.#byInstance.size === 0) this.#follow('on')
    this.#byInstance.set(id, { address, pools: pools.set(key, made) })
    return made
  }

  /** Closes all connections after their requests. Later calls open new ones. */
  readonly close = (): void => {
    for (const id of this.#byInstance.keys()) this.#retire(id)
  }

  readonly #onDown = ({ instance }: { readonly instance: Instance }): void => this.#retire(instance.id)

  /** A server that drains may wait until its connections are closed. */
  readonly #onChanged = ({ instance: { id, state, address } }: { readonly instance: Instance }): void => {
    if (state === 'draining' || this.#byInstance.get(id)?.address !== address) this.#retire(id)
  }

  /** Closes the connections to an instance after the requests that are under way. */
  #retire(id: string): void {
    const known = this.#byInstance.get(id)
    if (known === undefined) return
    this.#byInstance.delete(id)
    for (const pool of known.pools.values()) pool.close()
    if (this.#byInstance.size === 0) this.#follow('off')
  }

  /** Listens only while there are pools. So a caller that is no longer used can be garbage collected. */
  #follow(method: 'on' | 'off'): void {
    this.#registry[method]('service_down', this.#onDown)[method]('service_changed', this.#onChanged)
    this.#registry.tracker[method]('close', this.close)
  }
}
