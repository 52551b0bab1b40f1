import { outsideRequests } from '../../base/context.ts'
import type { Server } from 'node:net'
import { queueMicrotask } from '../../base/timers.ts'
import { RollcallError } from '../../base/errors.ts'
import type { HealthOptions, ProbeRun } from '../../health/types.ts'
import { isServer } from '../../tracker/monitors/follow.ts'
import { Monitor, secondHandle } from '../../tracker/monitors/monitor.ts'
import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import { internalsOf } from '../../tracker/internals.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { checkMonitor } from '../../tracker/arguments.ts'
import { argumentError, checkOptions } from '../api/check.ts'
import { untilDrained } from './drain.ts'
import { RegistrationHandle } from './handle.ts'
import type { RegistrationHost } from './host.ts'
import { ServerAddress, ServerAddresses } from './server-address.ts'
import { ServerCloser } from './server-closer.ts'
import { defineWithin } from '../definition/definition.ts'
import type { IgnoreProbeSpec } from '../api/levers.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import type { Instance, ServiceDefinition, ServiceSpec } from '../api/types.ts'

export interface RegisterOptions {
  /**
   * The registration ends when this monitor closes. Keep a reference to it: an open monitor that is garbage collected
   * closes. Default: a monitor of its own, closed by `unregister`.
   */
  readonly monitor?: Monitor | undefined
  /**
   * The `net`, `http`, `https` or `http2` server of the service. It must listen already. Unless the service has an address,
   * it gets the port of the server, and a host that other nodes can reach. The registration ends when the server closes,
   * and `registry.shutdown` closes the server. Not together with `monitor` or `lease`.
   *
   * The address is `host:port`, or `https://host:port` for HTTPS. A server on all interfaces gets the host of `advertise`,
   * or else of `listen`. If the node listens on all interfaces too, it gets the address of this machine that is closest to
   * those of the other nodes, and the first one until another node is known.
   */
  readonly server?: Server | undefined
  /** For a service outside this process: the registration expires after so many ms without `renew`. */
  readonly lease?: number | undefined
  /** Health probes, which control the state of the instance. Default: none; the instance is ready at once. */
  readonly health?: HealthOptions | undefined
}

export interface RegistrationsParts {
  readonly tracker: Tracker
  readonly log: RegistryLog
  readonly clock: Clock
  readonly random: Random
  readonly zone: string | undefined
  /** Current incarnation of this node. */
  readonly incarnation: () => number
  readonly isNodeReady: () => boolean
  readonly probeFailed: RegistrationHost['probeFailed']
  readonly probed: (instance: Instance, run: ProbeRun) => void
  /** The liveness or startup probe failed, and the instance was removed. */
  readonly failed: (instance: Instance, run: ProbeRun) => void
}

/** The registrations of this process. */
export class Registrations {
  readonly #parts: RegistrationsParts
  readonly #host: RegistrationHost<RegistrationHandle>
  // The reference keeps the registrations and their own monitors alive when a caller drops the handle. It does not keep
  // monitors of callers alive.
  readonly #registrations = new Set<RegistrationHandle>()
  /** The registrations with the option `server`, each with what must happen at its end. */
  readonly #served = new Map<RegistrationHandle, () => void>()
  /** Their servers, until these close. */
  readonly #servers = new Map<Server, ServerCloser>()
  /** Those that were still open when the registry closed. */
  readonly #detached: ServerCloser[] = []
  readonly #addresses: ServerAddresses
  readonly #ended = new AbortController()
  #ignored: readonly IgnoreProbeSpec[] = []
  #flushTimer: Timer | undefined
  /** Set by `drainUntil`. */
  #drain: { readonly over: Promise<void>; readonly onServer: (server: ServerCloser) => void } | undefined

  constructor(parts: RegistrationsParts) {
    this.#parts = parts
    this.#addresses = new ServerAddresses(parts.tracker)
    this.#host = {
      ...parts,
      maxMetaBytes: internalsOf(parts.tracker).options.maxMetaBytes,
      // In a microtask, so that changes of many registrations make one message.
      flush: () => queueMicrotask(() => parts.tracker.flush()),
      flushAfterTurn: () => this.#flushAfterTurn(),
      isIgnored: (name, probe) =>
        this.#ignored.some((spec) => spec.service === name && (spec.probe ?? probe) === probe),
      ended: (registration) => {
        this.#registrations.delete(registration)
        this.#served.get(registration)?.()
        this.#served.delete(registration)
      },
    }
  }

  get size(): number {
    return this.#registrations.size
  }

  list(): readonly RegistrationHandle[] {
    return Object.freeze([...this.#registrations])
  }

  /** See `registry.register`. */
  register(spec: ServiceSpec, options: RegisterOptions): RegistrationHandle {
    checkOptions(options, ['monitor', 'lease', 'health', 'server'])
    const { server } = options
    return server === undefined
      ? this.#add(spec, options, false)
      : this.#addServer(spec, server, options, false)
  }

  /** The registration of `serve`. During a shutdown it could never become ready, so it has ended, and no node hears of it. */
  serve(
    definition: ServiceDefinition,
    server: Server,
    health: HealthOptions | undefined,
  ): RegistrationHandle {
    if (this.#drain === undefined) return this.#addServer(definition, server, { health }, true)
    const monitor = new Monitor()
    monitor.close()
    return new RegistrationHandle({
      host: this.#host,
      monitor,
      owned: true,
      lease: undefined,
      definition,
      health: undefined,
      server,
      isAwaited: true,
      registeredAt: this.#parts.clock.wallNow(),
      begins: 'ended',
    })
  }

  #add(spec: ServiceSpec, options: RegisterOptions, isAwaited: boolean): RegistrationHandle {
    const { monitor, lease: leaseMs, health, server } = options
    if (monitor !== undefined && leaseMs !== undefined) {
      throw argumentError('The option lease', leaseMs, 'must not be given together with monitor')
    }
    if (monitor !== undefined) checkMonitor(monitor)
    const definition = defineWithin(spec, this.#host.maxMetaBytes)
    const { clock } = this.#parts
    const lease = leaseMs === undefined ? undefined : Monitor.lease(leaseMs, { clock })
    try {
      const registration = new RegistrationHandle({
        host: this.#host,
        monitor: monitor === undefined ? (lease ?? new Monitor()) : secondHandle(monitor),
        owned: monitor === undefined,
        lease,
        definition,
        health,
        server,
        isAwaited,
        // Other nodes refuse a time before 1970, which only a wrong clock gives.
        registeredAt: Math.max(0, clock.wallNow()),
        begins: this.#drain === undefined ? 'open' : 'draining',
      })
      this.#registrations.add(registration)
      // A listener of its first event may have begun the drain.
      if (this.#drain !== undefined) void registration.drainUntil(this.#drain.over)
      return registration
    } catch (error) {
      // Its timer would keep the process running.
      lease?.close()
      throw error
    }
  }

  #addServer(
    spec: ServiceSpec,
    server: Server,
    options: RegisterOptions,
    isAwaited: boolean,
  ): RegistrationHandle {
    checkServer(server, options)
    const definition = defineWithin(spec, this.#host.maxMetaBytes)
    const address =
      definition.address === undefined ? new ServerAddress(this.#parts.tracker, server) : undefined
    const monitor = Monitor.of(server)
    try {
      const registration = this.#add(
        { ...definition, address: address?.text ?? definition.address },
        { monitor, health: options.health, server },
        isAwaited,
      )
      if (address !== undefined) this.#addresses.add(registration, address)
      const end = (): void => {
        this.#addresses.delete(registration)
        monitor.close()
      }
      this.#served.set(registration, end)
      const closer =
        this.#servers.get(server) ??
        outsideRequests(() => new ServerCloser(server, () => this.#servers.delete(server)))
      this.#servers.set(server, closer)
      this.#drain?.onServer(closer)
      return registration
    } catch (error) {
      monitor.close()
      throw error
    }
  }

  /** Replaces the levers that ignore probes. */
  ignoreProbes(specs: readonly IgnoreProbeSpec[]): void {
    if (specs.length + this.#ignored.length === 0) return
    this.#ignored = specs
    for (const registration of this.#registrations) registration.reviewIgnoredProbes()
  }

  /**
   * Makes all registrations `draining` in one message, and later ones from their start. Resolves when `over` has resolved, and
   * the present ones are removed.
   *
   * @param onServer - gets each server, now or when it is registered
   */
  drainUntil(over: Promise<void>, onServer: (server: ServerCloser) => void): Promise<unknown> {
    this.#drain = { over, onServer }
    for (const server of this.#servers.values()) onServer(server)
    const others = this.list().filter(({ isDraining }) => !isDraining)
    return Promise.all(others.map((registration) => registration.drainUntil(over)))
  }

  /** Waits for the requests that the servers had when the registry closed, at most `graceMs`. After a drain, there are none. */
  async untilAnswered(graceMs: number): Promise<void> {
    const open = [...this.#servers.values(), ...this.#detached].flatMap(({ openRequests }) => openRequests)
    if (open.length === 0) return
    const ends = Promise.all(open.map((request) => new Promise((resolve) => request.once('close', resolve))))
    await untilDrained(
      this.#parts.clock,
      { graceMs, settleMs: 0, until: () => ends },
      new AbortController().signal,
    )
  }

  #flushAfterTurn(): void {
    if (this.#ended.signal.aborted) return
    this.#flushTimer ??= this.#parts.clock.setTimer(() => {
      this.#flushTimer = undefined
      this.#parts.tracker.flush()
    }, 0)
  }

  end(): void {
    this.#ended.abort()
    this.#flushTimer?.cancel()
    for (const registration of this.#registrations) registration.end()
    for (const server of this.#servers.values()) server.detach()
    this.#detached.push(...this.#servers.values())
    this.#servers.clear()
  }
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
function checkServer(server: unknown, { monitor, lease }: RegisterOptions): void {
  const fault = (rule: string): Error =>
    new RollcallError('ROLLCALL_INVALID_ARGUMENT', `the option server ${rule}`)
  if (!isServer(server)) {
    const rule =
      'must be a server of Node: what app.listen() returns in Express, app.server in Fastify, app.getHttpServer() in NestJS'
    throw argumentError('The option server', server, rule)
  }
  if (monitor !== undefined || lease !== undefined)
    throw fault('must not be given together with monitor or lease')
  if (!server.listening)
    throw fault("does not listen: await once(server, 'listening') before you register it")
}
