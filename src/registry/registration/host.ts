import type { Server } from 'node:net'
import type { Clock, Random } from '../../base/time/clock.ts'
import type { HealthOptions, ProbeRun } from '../health/types.ts'
import type { Lease, Monitor } from '../../tracker/monitors/monitor.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { RegistryNode } from '../api/node.ts'
import type { Instance, ServiceDefinition } from '../api/types.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import type { GrpcServer } from './grpc-server.ts'

/** What a registration needs from its registry. */
export interface RegistrationHost<Handle = never> {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly knowledge: RegistryNode['knowledge']
  readonly waits: RegistryNode['waits']
  readonly deliveries: RegistryNode['deliveries']
  readonly random: Random
  readonly maxMetaBytes: number
  readonly log: Pick<RegistryLog, 'observed'>
  /** Zone of the node, for services without one. */
  readonly zone: string | undefined
  /** Current incarnation of this node. */
  readonly incarnation: () => number
  /** Sends pending writes now. */
  readonly flush: () => void
  /** Sends them when this turn of the event loop ends. */
  readonly flushAfterTurn: () => void
  /** Whether a lever ignores this probe of this service. */
  readonly isIgnored: (service: string, probe: string) => boolean
  /** See `HealthPorts.onFailure`. */
  readonly probeFailed: (instance: Instance, run: ProbeRun, isVerdict: boolean) => void
  readonly probed: (instance: Instance, run: ProbeRun) => void
  /** The liveness or startup probe failed, and the instance was removed. */
  readonly failed: (instance: Instance, run: ProbeRun) => void
  /** See `Holds.takeSample`. */
  readonly takeSample: (service: string, ref: number) => () => void
  /** See `Holds.areKeysPinned`. */
  readonly areKeysPinned: (service: string) => boolean
  /** The registration has ended. */
  readonly ended: (registration: Handle, service: string) => void
}

export interface RegistrationParts<Handle = never> {
  readonly host: RegistrationHost<Handle>
  readonly monitor: Monitor
  /** The registration created the monitor, and closes it. */
  readonly owned: boolean
  /** The monitor, when it is a lease. */
  readonly lease: Lease | undefined
  readonly definition: ServiceDefinition
  readonly health: HealthOptions | undefined
  readonly server: Server | GrpcServer | undefined
  /** The start of the process waits for it, as in `serve`. */
  readonly isAwaited: boolean
  /** Ms since the epoch. */
  readonly registeredAt: number
  /**
   * One that begins as `ended` is never published. Like one that begins as `draining`, it never shows the state `ready`. One that
   * begins as `joining` shows `starting` in place of `ready`, until `OwnEntry.endJoining`.
   */
  readonly begins: 'open' | 'joining' | 'draining' | 'ended'
}
