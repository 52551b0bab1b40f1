import { once } from 'node:events'
import { callAsOwner } from '../../base/owned-callbacks.ts'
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
import { untilDrained, type DrainOptions } from './drain.ts'
import { RegistrationHandle } from './handle.ts'
import type { RegistrationHost } from './handle.ts'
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
  readonly #host: RegistrationHost
  // The reference keeps the registrations and their own monitors alive when a caller drops the handle. It does not keep
  // monitors of callers alive.
  readonly #registrations = new Set<RegistrationHandle>()
  /** The registrations with the option `server`, each with what must happen at its end. */
  readonly #served = new Map<RegistrationHandle, { readonly server: Server; readonly end: () => void }>()
  /** Their servers, until these close. */
  readonly #servers = new Map<Server, ServerCloser>()
  /** Those that were still open when the registry closed. */
  readonly #detached: ServerCloser[] = []
  readonly #addresses: ServerAddresses
  readonly #ended = new AbortController()
  #ignored: readonly IgnoreProbeSpec[] = []
  #flushTimer: Timer | undefined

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
      serverOf: (registration) => this.#served.get(registration)?.server,
      ended: (registration) => {
        this.#registrations.delete(registration)
        this.#served.get(registration)?.end()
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
    const { monitor, lease: leaseMs, health, server } = options
    if (server !== undefined) return this.#registerServer(spec, server, options)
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
        // Other nodes refuse a time before 1970, which only a wrong clock gives.
        registeredAt: Math.max(0, clock.wallNow()),
      })
      this.#registrations.add(registration)
      return registration
    } catch (error) {
      // Its timer would keep the process running.
      lease?.close()
      throw error
    }
  }

  /** A registration that has ended, and that no node has ever seen. */
  ended(definition: ServiceDefinition): RegistrationHandle {
    const monitor = new Monitor()
    monitor.close()
    const registeredAt = this.#parts.clock.wallNow()
    return new RegistrationHandle({
      host: this.#host,
      monitor,
      owned: true,
      lease: undefined,
      definition,
      health: undefined,
      registeredAt,
      isEnded: true,
    })
  }

  #registerServer(spec: ServiceSpec, server: Server, options: RegisterOptions): RegistrationHandle {
    checkServer(server, options)
    const definition = defineWithin(spec, this.#host.maxMetaBytes)
    const address =
      definition.address === undefined ? new ServerAddress(this.#parts.tracker, server) : undefined
    const monitor = Monitor.of(server)
    try {
      const registration = this.register(
        { ...definition, address: address?.text ?? definition.address },
        { monitor, health: options.health },
      )
      if (address !== undefined) this.#addresses.add(registration, address)
      const end = (): void => {
        this.#addresses.delete(registration)
        monitor.close()
      }
      this.#served.set(registration, { server, end })
      if (!this.#servers.has(server))
        this.#servers.set(
          server,
          outsideRequests(() => new ServerCloser(server, () => this.#servers.delete(server))),
        )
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

  /** Drains all registrations together: `until` is called once, and each step is one message. An error of `until` is logged. */
  async drainAll(options: DrainOptions): Promise<void> {
    const { clock, log } = this.#parts
    const all = [...this.#registrations]
    // Their callers receive their errors.
    const earlier = all
      .filter(({ isDraining }) => isDraining)
      .map((registration) => registration.drain().catch(() => undefined))
    const { until } = options
    const servers = [...this.#servers.values()]
    // Nobody calls a process that offers nothing.
    if (all.length + servers.length === 0 && until === undefined) return
    for (const server of servers) server.beginDrain()
    const callUntil = async (signal: AbortSignal): Promise<void> => {
      try {
        await (until && callAsOwner(until, signal))
      } catch (error) {
        // After `graceMs`, nobody waits for it any more.
        if (!signal.aborted) log.drainFailed(error)
      }
    }
    // Only a server or `until` can tell when the calls of a service have ended.
    const isEndKnown = until !== undefined || all.every((registration) => this.#served.has(registration))
    const finish = (signal: AbortSignal): Promise<unknown> =>
      Promise.all([
        callUntil(signal),
        ...servers.map((server) => server.close(signal)),
        ...earlier,
        isEndKnown || signal.aborted || once(signal, 'abort'),
      ])
    const drained = untilDrained(clock, { ...options, until: finish }, this.#ended.signal)
    const together = { ...options, settleMs: 0, until: () => drained }
    const others = all.filter(({ isDraining }) => !isDraining)
    await Promise.all(others.map((registration) => registration.drain(together)))
    await drained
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
