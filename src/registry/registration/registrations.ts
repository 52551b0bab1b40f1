import type { Server } from 'node:net'
import { queueMicrotask } from '../../base/timers.ts'
import { BoundedMap } from '../../base/bounded-map.ts'
import { ServerCloser } from '../../base/stop/server-closer.ts'
import { RollcallError } from '../../base/errors.ts'
import type { HealthOptions, ProbeRun } from '../health/types.ts'
import { isServer } from '../../tracker/monitors/follow.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { Random, Timer } from '../../base/time/clock.ts'
import { checkMonitor } from '../../tracker/arguments.ts'
import { argumentError, checkOptions } from '../../base/validation.ts'
import type { RegistryNode } from '../api/node.ts'
import type { Drain } from './drain.ts'
import { timeoutOfRequest } from './drain-options.ts'
import { grpcParticipant, isGrpcServer, type GrpcServer } from './grpc-server.ts'
import { RegistrationHandle } from './handle.ts'
import type { RegistrationHost } from './host.ts'
import { ServerAddress, ServerAddresses } from './server-address.ts'
import { defineWithin } from '../definition/definition.ts'
import type { IgnoreProbeSpec } from '../api/levers.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import type { Instance, ServiceDefinition, ServiceSpec } from '../api/types.ts'

export interface RegisterOptions {
  /** The registration ends when this monitor closes. Default: a monitor of its own, closed by `unregister`. */
  readonly monitor?: Monitor | undefined
  /**
   * The `net`, `http`, `https` or `http2` server of the service. It must listen already. Unless the service has an address,
   * it gets the port of the server, and a host that other nodes can reach. The registration ends when the server closes,
   * and `registry.shutdown` closes the server. Not together with `monitor` or `lease`.
   *
   * The address is `host:port`, or `https://host:port` for HTTPS. A server on all interfaces gets the host of `advertise`,
   * or else of `listen`. If the node listens on all interfaces too, it gets the address of this machine that is closest to
   * those of the other nodes, and the first one until another node is known.
   *
   * It may also be a `Server` of `@grpc/grpc-js`. The service then needs an `address`, and the registration does not notice if
   * the program shuts that server down.
   */
  readonly server?: Server | GrpcServer | undefined
  /** For a service outside this process: the registration expires after so many ms without `renew`. */
  readonly lease?: number | undefined
  /** Health probes, which control the state of the instance. Default: none; the instance is ready at once. */
  readonly health?: HealthOptions | undefined
}

/** What `serve` registers. */
export interface ServedOptions extends Pick<RegisterOptions, 'health'> {
  readonly server: Server | GrpcServer
  /** `serve` has started the server, and has added it to the drain. */
  readonly isOwn: boolean
}

export interface RegistrationsParts extends Pick<
  RegistryNode,
  'tracker' | 'clock' | 'knowledge' | 'waits' | 'deliveries' | 'options'
> {
  readonly log: RegistryLog
  readonly drain: Drain
  readonly random: Random
  readonly zone: string | undefined
  /** Current incarnation of this node. */
  readonly incarnation: () => number
  readonly probeFailed: RegistrationHost['probeFailed']
  readonly takeSample: RegistrationHost['takeSample']
  readonly areKeysPinned: RegistrationHost['areKeysPinned']
  readonly probed: (instance: Instance, run: ProbeRun) => void
  /** The liveness or startup probe failed, and the instance was removed. */
  readonly failed: (instance: Instance, run: ProbeRun) => void
}

/** So many services are remembered after a registration of them has ended. */
const MAX_ENDED = 1_024

/** The registrations of this process. */
export class Registrations {
  readonly #parts: RegistrationsParts
  readonly #host: RegistrationHost<RegistrationHandle>
  readonly #registrations = new Set<RegistrationHandle>()
  /** The registrations with the option `server`, each with what must happen at its end. */
  readonly #served = new Map<RegistrationHandle, () => void>()
  /** Their servers, until these close. A server of gRPC has no closer. */
  readonly #servers = new Map<Server | GrpcServer, ServerCloser | undefined>()
  /** The registrations of each server. An ended one stays until the next comes, because its requests may still be open. */
  readonly #servicesOf = new WeakMap<Server | GrpcServer, readonly RegistrationHandle[]>()
  readonly #endedNames = new BoundedMap<string, true>(MAX_ENDED)
  readonly #addresses: ServerAddresses
  readonly #ended = new AbortController()
  #ignored: readonly IgnoreProbeSpec[] = []
  #flushTimer: Timer | undefined
  #isDraining = false

  constructor(parts: RegistrationsParts) {
    this.#parts = parts
    this.#addresses = new ServerAddresses(parts.tracker)
    this.#host = {
      ...parts,
      maxMetaBytes: parts.options.maxMetaBytes,
      // In a microtask, so that changes of many registrations make one message.
      flush: () => queueMicrotask(() => parts.tracker.flush()),
      flushAfterTurn: () => this.flushAfterTurn(),
      isIgnored: (name, probe) =>
        this.#ignored.some((spec) => spec.service === name && (spec.probe ?? probe) === probe),
      ended: (registration, name) => {
        this.#endedNames.set(name, true)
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

  hasEnded(service: string): boolean {
    return this.#endedNames.has(service)
  }

  /** See `registry.register`. */
  register(spec: ServiceSpec, options: RegisterOptions): RegistrationHandle {
    checkOptions(options, ['monitor', 'lease', 'health', 'server'])
    const { server } = options
    if (server === undefined) return this.#add(spec, options, false)
    const registration = this.#addServer(spec, server, options, false)
    this.#closeInDrain(server)
    return registration
  }

  /** The registration of `serve`. During a shutdown it could never become ready, so it has ended, and no node hears of it. */
  serve(definition: ServiceDefinition, { server, isOwn, health }: ServedOptions): RegistrationHandle {
    if (!this.#isDraining) {
      const registration = this.#addServer(definition, server, { health }, true)
      if (!isOwn) this.#closeInDrain(server)
      return registration
    }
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
    const { clock, knowledge } = this.#parts
    const isJoining = isAwaited && !knowledge.has('handler', definition.name)
    const lease = leaseMs === undefined ? undefined : Monitor.lease(leaseMs, { clock })
    try {
      const registration = new RegistrationHandle({
        host: this.#host,
        monitor: monitor ?? lease ?? new Monitor(),
        owned: monitor === undefined,
        lease,
        definition,
        health,
        server,
        isAwaited,
        // Other nodes refuse a time before 1970, which only a wrong clock gives.
        registeredAt: Math.max(0, clock.wallNow()),
        begins: this.#isDraining ? 'draining' : isJoining ? 'joining' : 'open',
      })
      this.#registrations.add(registration)
      // A listener of its first event may have begun the drain.
      if (this.#isDraining) void registration.drainUntil(this.#parts.drain.over)
      return registration
    } catch (error) {
      // Its timer would keep the process running.
      lease?.close()
      throw error
    }
  }

  #addServer(
    spec: ServiceSpec,
    server: Server | GrpcServer,
    options: RegisterOptions,
    isAwaited: boolean,
  ): RegistrationHandle {
    const definition = defineWithin(spec, this.#host.maxMetaBytes)
    checkServer(server, definition, options)
    if (isGrpcServer(server))
      return this.#noteService(server, this.#add(definition, { health: options.health, server }, isAwaited))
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
      return this.#noteService(server, registration)
    } catch (error) {
      monitor.close()
      throw error
    }
  }

  #noteService(server: Server | GrpcServer, registration: RegistrationHandle): RegistrationHandle {
    const others = this.#servicesOf.get(server)?.filter(({ active }) => active) ?? []
    this.#servicesOf.set(server, [...others, registration])
    return registration
  }

  /** The server stays in the drain until it closes, even if its registration ends before. */
  #closeInDrain(server: Server | GrpcServer): void {
    if (this.#servers.has(server)) return
    const onClose = (): void => {
      this.#servers.delete(server)
      remove()
    }
    const timeoutMs = (path: string): number => timeoutOfRequest(this.#servicesOf.get(server) ?? [], path)
    const participant = isGrpcServer(server)
      ? grpcParticipant(server, timeoutMs, this.#ended.signal)
      : new ServerCloser(server, { onClose, timeoutMs })
    this.#servers.set(server, participant instanceof ServerCloser ? participant : undefined)
    const remove = this.#parts.drain.add(participant)
  }

  /** Replaces the levers that ignore probes. */
  ignoreProbes(specs: readonly IgnoreProbeSpec[]): void {
    if (specs.length + this.#ignored.length === 0) return
    this.#ignored = specs
    for (const registration of this.#registrations) registration.reviewIgnoredProbes()
  }

  /** Makes all registrations `draining` in one message, and later ones from their start. Resolves when they are removed. */
  async drainAll(): Promise<void> {
    const { drain } = this.#parts
    const all = this.list()
    this.#isDraining = true
    drain.begin(all.some(({ hasServer }) => !hasServer))
    // A drain that the program has begun keeps its own times. Its caller receives its error.
    for (const each of all.filter(({ isDraining }) => isDraining))
      drain.add({ finish: () => each.drain().catch(() => undefined), cut: () => ({}) })
    const removed = all.filter(({ isDraining }) => !isDraining).map((each) => each.drainUntil(drain.over))
    if (all.length === 0) drain.skipSettling()
    await Promise.all([drain.over, ...removed])
  }

  /** Sends the writes of this node when this turn of the event loop ends. */
  flushAfterTurn(): void {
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
    for (const closer of this.#servers.values()) closer?.detach()
    this.#servers.clear()
  }
}

/** Throws `ROLLCALL_INVALID_ARGUMENT`. */
function checkServer(
  server: unknown,
  { address }: ServiceDefinition,
  { monitor, lease }: RegisterOptions,
): void {
  const fault = (rule: string): Error =>
    new RollcallError('ROLLCALL_INVALID_ARGUMENT', `the option server ${rule}`)
  if (!isServer(server) && !isGrpcServer(server)) {
    const rule =
      'must be a server of Node or of grpc-js: what app.listen() returns in Express, app.server in Fastify, app.getHttpServer() in NestJS'
    throw argumentError('The option server', server, rule)
  }
  if (monitor !== undefined || lease !== undefined)
    throw fault('must not be given together with monitor or lease')
  if (isGrpcServer(server)) {
    if (address === undefined)
      throw fault('is a server of grpc-js, which does not show its port: give the service an address')
  } else if (!server.listening)
    throw fault("does not listen: await once(server, 'listening') before you register it")
}
