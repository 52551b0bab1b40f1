import { createRegistry, type Hold, type RegistrationHandle, type Registry } from '../../../../src/index.ts'
import { splitCreateRegistryOptions } from '../../../../src/node/create-options.ts'
import { PROFILES, type Profile } from '../../../../src/node/profiles.ts'
import { simAddress } from '../../../../src/testing/index.ts'
import type { MemoryTransport, NodeClock, SimulatedNetwork } from '../../../../src/testing/index.ts'

export interface Story {
  readonly seed: number
  readonly size: number
  readonly profile: Profile
  /** See `MemoryNetworkOptions.realistic`. */
  readonly realistic: boolean
  /** Without pauses and faults of links. */
  readonly isGentle: boolean
  readonly loss: number
  readonly maxDelayMs: number
  readonly steps: number
  /** Starts a node of the last release. It has no movable holds, and counts only the nodes of the service in a split. */
  readonly createEarlier?: typeof createRegistry
}

export interface Instance {
  /** It is also in the metadata, so a lookup shows it. */
  readonly number: number
  readonly process: Process
  readonly startedAt: number
  /** Undefined until `serve` has resolved. */
  handle?: RegistrationHandle
  state: 'ready' | 'unready' | 'stopped'
  /** Defined if a readiness probe decides its state. */
  probeFailsUntil?: number
  /** When it last ceased to be ready. */
  failedAt: number
  /** When it was last seen registered. */
  activeAt: number
}

export interface Process {
  readonly name: string
  readonly id: string
  readonly host: number
  readonly isEarlier: boolean
  readonly startedAt: number
  readonly registry: Registry
  readonly clock: NodeClock
  readonly transport: MemoryTransport
  readonly instances: Instance[]
  state: 'running' | 'stopping' | 'dead'
  endedAt: number
  /** Until then, a freeze or a lever for this node changes its lookups. */
  blindUntil: number
  /** When its last pause of about half of the down period or more ended. */
  wokeAt: number
  /** How many nodes have ended while it could not hear them. It cannot tell them from the other side of a split. */
  unseenEnds: number
}

export interface Grant {
  readonly process: Process
  readonly hold: Hold
  /** Reading `hold.signal` is an act of the program, which a paused process cannot do. */
  readonly signal: AbortSignal
  readonly isMovable: boolean
  readonly at: number
  abortedAt: number
  /** It belongs to one of these. There are several only if the lookups of its node were blind. */
  readonly instances: readonly Instance[]
  endedAt: number
}

/** A time in which messages between some hosts are late or lost. */
export interface Trouble {
  readonly until: number
  /** Whether it may keep two hosts from hearing each other for half of the down period. */
  readonly parts: (one: number, other: number) => boolean
}

/** A lever `out-of-service` for the whole cluster. */
export interface Ban {
  readonly covers: (instance: Instance) => boolean
  readonly from: number
  readonly until: number
}

export const addressOf = (host: number): string => simAddress(`h${host}`)

/** The processes, and the truth about what has happened to them. Host 0 is the seed and the administrator, and never stops. */
export class World {
  readonly net: SimulatedNetwork
  readonly story: Story
  readonly times: (typeof PROFILES)[Profile]
  readonly processes: Process[] = []
  readonly instances: Instance[] = []
  readonly grants: Grant[] = []
  readonly open = new Set<Grant>()
  readonly troubles: Trouble[] = []
  readonly bans: Ban[] = []
  /** When the last lever ends. */
  leversEndAt = 0
  /** The hosts that have vanished. Nothing answers there any more. */
  readonly lostHosts: number[] = []
  /** Until then, the database is down, so no holder can save. */
  outageUntil = -Infinity
  /** What has happened, for the message of a failure. */
  readonly diary: string[] = []
  /** A change reaches all nodes within this time, also if its message is lost. */
  readonly newsMs: number
  /** After a trouble, connections are back within this time: TCP sends again, or gives up, and a dial follows. */
  readonly recoveryMs: number

  constructor(net: SimulatedNetwork, story: Story) {
    this.net = net
    this.story = story
    this.times = PROFILES[story.profile]
    this.newsMs = 6 * this.times.broadcastPeriodMs + 1_000
    this.recoveryMs = 20_000 + this.newsMs
    net.onEnd(() => this.alive.forEach((process) => this.kill(process)))
  }

  get now(): number {
    return this.net.clock.now()
  }

  get alive(): Process[] {
    return this.processes.filter(({ state }) => state !== 'dead')
  }

  /** The processes whose program can act in this moment. */
  get awake(): Process[] {
    return this.processes.filter(({ state, clock }) => state === 'running' && clock.stalledUntil < this.now)
  }

  get recentTroubles(): Trouble[] {
    return this.troubles.filter(({ until }) => this.now < until + this.recoveryMs)
  }

  note(text: string): void {
    this.diary.push(`${this.now.toFixed(1)} ${text}`)
  }

  async start(host: number, isEarlier: boolean, oldId?: string, seed?: number): Promise<Process> {
    const { net, story } = this
    const name = `p${this.processes.length}`
    const [id, clock, random] = [oldId ?? name, net.clock.node(), net.random.fork(name)]
    const join = [...new Set([0, seed ?? Math.floor(random.between(1, story.size))])].map(addressOf)
    const transport = net.transport({ id, address: addressOf(host), join, clock, random: random.fork('net') })
    const { rest } = splitCreateRegistryOptions({ profile: story.profile, transport })
    const create = isEarlier ? story.createEarlier! : createRegistry
    const registry = await create({
      ...rest,
      name,
      transport,
      clock,
      random,
      administrators: ['p0'],
      logger: false,
    })
    const process: Process = {
      ...{ name, id, host, isEarlier, registry, clock, transport, instances: [], state: 'running' },
      ...{ startedAt: this.now, endedAt: Infinity, blindUntil: -Infinity, wokeAt: -Infinity, unseenEnds: 0 },
    }
    this.processes.push(process)
    this.note(`${name} starts on host ${host} as ${id}${isEarlier ? ', with the last release' : ''}`)
    return process
  }

  kill(process: Process): void {
    if (process.state === 'dead') return
    this.note(`${process.name} ends`)
    process.state = 'dead'
    process.endedAt = this.now
    for (const other of this.alive)
      if (this.recentTroubles.some(({ parts }) => parts(process.host, other.host))) other.unseenEnds++
    for (const grant of this.open) if (grant.process === process) this.end(grant)
    for (const instance of process.instances) this.fail(instance, 'stopped')
    process.transport.crash()
    process.clock.kill()
    void process.registry.close()
  }

  heal(): void {
    this.net.heal()
    this.net.isolate(this.lostHosts.map(addressOf))
  }

  fail(instance: Instance, state: 'unready' | 'stopped'): void {
    instance.state = state
    instance.failedAt = this.now
  }

  end(grant: Grant): void {
    if (this.open.delete(grant)) grant.endedAt = this.now
  }

  /** The instance to which a call with this key goes. */
  routeOf({ registry }: Process, key: string, balance: 'owner' | 'hash' = 'owner'): Instance | undefined {
    const result = registry.lookup('Docs', undefined, { balance, key })
    return result.ok ? this.instances[result.service.metadata['number'] as number] : undefined
  }
}

const sees = ({ registry }: Process, other: Process): boolean =>
  registry.tracker
    .nodes()
    .some(
      ({ id, name, status }) => id === other.id && status === 'up' && (name === other.name || name === ''),
    )

export const seeEachOther = (one: Process, other: Process): boolean => sees(one, other) && sees(other, one)

export const isOffered = ({ state, handle }: Instance): boolean =>
  state !== 'stopped' && handle?.active === true
