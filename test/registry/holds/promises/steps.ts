import type { LeverSpec } from '../../../../src/index.ts'
import type { SeededRandom } from '../../../../src/testing/index.ts'
import type { Checker, Split } from './checker.ts'
import { VERSIONS, WEIGHTS, type Programs } from './programs.ts'
import { addressOf, type Instance, type Process, type World } from './world.ts'

const reason = 'a test'

/** What can happen to the world. A step that finds no fitting process does nothing. */
export class Steps {
  readonly #world: World
  readonly #checker: Checker
  readonly #programs: Programs
  readonly #random: SeededRandom
  /** Lets time pass under the eyes of the checker. */
  readonly #run: (ms: number) => Promise<void>
  #linksBusyUntil = -1

  constructor(world: World, checker: Checker, programs: Programs, run: (ms: number) => Promise<void>) {
    this.#run = run
    this.#world = world
    this.#checker = checker
    this.#programs = programs
    this.#random = world.net.random.fork('steps')
  }

  /** A step that is listed twice is twice as likely. */
  async any(): Promise<void> {
    const gentle = [
      ...([
        'scaleUp',
        'scaleUp',
        'roll',
        'offer',
        'offer',
        'offer',
        'weigh',
        'weigh',
        'flap',
        'flap',
      ] as const),
      ...(['drain', 'stop', 'kill', 'restart', 'ban', 'shift', 'blind', 'relaunch', 'outage'] as const),
    ]
    const rough = [
      'pause',
      'pause',
      'split',
      'split',
      'lag',
      'lag',
      'race',
      'race',
      'race',
      'vanish',
    ] as const
    await this[this.#random.pick(this.#world.story.isGentle ? gentle : [...gentle, ...rough])]()
  }

  /** Three of four processes have an instance. The others only call. */
  async start(host: number, oldId?: string, seed?: number): Promise<Process> {
    const isEarlier = this.#world.story.createEarlier !== undefined && host > 0 && this.#random.chance(0.35)
    const process = await this.#world.start(host, isEarlier, oldId, seed)
    if (host < 2 || this.#random.chance(0.75)) this.#programs.offer(process)
    return process
  }

  async scaleUp(count = this.#random.pick([1, 1, 3])): Promise<void> {
    const free = this.#hosts.filter((host) => !this.#world.alive.some((each) => each.host === host))
    for (const host of free.slice(0, count)) await this.start(host)
  }

  async roll(): Promise<void> {
    this.stop()
    await this.scaleUp()
  }

  offer(): void {
    const hasRoom = ({ instances }: Process) =>
      instances.filter(({ state }) => state !== 'stopped').length < 3
    const process = this.#pick(this.#world.awake.filter(hasRoom))
    if (process !== undefined) this.#programs.offer(process)
  }

  /** All instances end, and new ones start in one moment. So nobody can tell the new ones of each other. */
  async relaunch(): Promise<void> {
    const world = this.#world
    for (const { instances } of world.awake)
      for (const each of instances)
        if (each.state !== 'stopped' && each.handle !== undefined) this.drain(each)
    await world.net.run(this.#random.pick([0, 500, 3_000]))
    this.#programs.rush()
    for (const process of world.awake) if (this.#random.chance(0.6)) this.#programs.offer(process)
  }

  /** Two nodes start instances in one moment, and one of them may miss the news of the other. Any node may die meanwhile. */
  async race(): Promise<void> {
    const { net, now, troubles, awake } = this.#world
    const one = this.#pick(awake)
    const other = this.#pick(awake.filter((each) => each !== one))
    if (one === undefined || other === undefined) return
    const [from, all] = [addressOf(one.host), this.#hosts.map(addressOf)]
    this.#world.note(`for 2 s, ${one.name} loses gossip, and its link to ${other.name} is slow`)
    net.setFaults(from, all, { gossipLoss: 0.5 })
    net.setFaults(from, addressOf(other.host), { delayMs: [500, 1_000] })
    net.clock.setTimer(() => net.setFaults(from, all, {}), 2_000)
    troubles.push({ until: now + 2_000, parts: (...hosts) => hosts.includes(one.host) })
    this.#programs.rush()
    for (const process of [one, other]) this.#programs.offer(process)
    await net.run(this.#random.pick([0, 10, 250]))
    if (this.#random.chance(0.3)) this.kill()
  }

  weigh(): void {
    const weight = this.#random.pick(WEIGHTS)
    this.#instance(`gets the weight ${weight}`)?.handle!.update({ weight })
  }

  flap(): void {
    const instance = this.#instance('is unready')
    if (instance === undefined) return
    if (instance.probeFailsUntil !== undefined) {
      instance.probeFailsUntil = this.#world.now + this.#random.pick([500, 2_000, 4_000])
      return
    }
    this.#world.fail(instance, 'unready')
    instance.handle!.setState('unready')
    const recover = () => {
      if (instance.state !== 'unready') return
      this.#world.note(`instance ${instance.number} is ready`)
      instance.state = 'ready'
      instance.handle!.clearState()
    }
    instance.process.clock.setTimer(recover, this.#random.pick([0, 3, 100, 1_000, 4_000]))
  }

  /** The database is down. All probes fail, and no holder can save. A stop can wait for that. */
  outage(): void {
    const world = this.#world
    world.outageUntil = Math.max(world.outageUntil, world.now + this.#random.pick([1_000, 4_000]))
    world.note(`the database is down until ${world.outageUntil}`)
  }

  /**
   * Hosts lose their power, so no dial proves that their nodes have died. Each is down before the next one goes, and may be replaced.
   * The last release would count them until their purge.
   */
  async vanish(count = 1): Promise<void> {
    const world = this.#world
    const downMs = world.times.downPeriodMs + world.newsMs
    for (let done = 0; done < count && world.story.createEarlier === undefined; done++) {
      const process = this.#pick(world.awake.filter(({ host }) => host > 0))
      // Otherwise it could be one of several that are lost at once.
      if (process === undefined || (world.recentTroubles.length > 0 && world.awake.length < 6)) return
      await this.#run(world.newsMs + 5_000)
      if (process.state !== 'running') return
      world.note(`host ${process.host} vanishes`)
      world.lostHosts.push(process.host)
      world.net.isolate(addressOf(process.host))
      world.kill(process)
      this.#checker.counts.vanished++
      if (this.#random.chance(0.5)) await this.scaleUp()
      await this.#run(downMs)
    }
  }

  /** In a calm cluster: a long split, in which a process on the smaller side restarts. */
  async restartInSplit(): Promise<void> {
    const world = this.#world
    const { downPeriodMs } = world.times
    const side = world.awake.filter(({ host, isEarlier }) => host > 0 && !isEarlier).slice(0, 2)
    if (side.length < 2 || world.awake.length < 5) return
    const [leaving, staying] = side
    const until = world.now + 3 * downPeriodMs + 3 * world.newsMs + 10_000
    const split = this.#cut('both ways', [leaving.host, staying.host], until)
    await this.#run(this.#random.pick([0.1, 0.4, 0.7, 1.2, 2]) * downPeriodMs)
    if (this.#random.chance(0.5)) this.stop(leaving)
    else this.kill(leaving)
    while (leaving.state !== 'dead') await this.#run(100)
    const id = this.#random.pick([leaving.id, undefined])
    this.#checker.joinsSplit(await this.start(leaving.host, id, staying.host), staying, split)
    await this.#run(Math.max(0, until - world.now))
  }

  drain(instance = this.#instance('is chosen')): void {
    if (instance === undefined) return
    this.#world.note(`instance ${instance.number} stops`)
    this.#world.fail(instance, 'stopped')
    if (this.#random.chance(0.7)) void instance.handle!.drain()
    else instance.handle!.unregister()
  }

  stop(process = this.#pick(this.#world.awake.filter(({ host }) => host > 0))): void {
    if (process === undefined) return
    const { registry, instances, name } = process
    const closes = this.#random.chance(0.5)
    this.#world.note(`${name} ${closes ? 'closes' : 'shuts down'}`)
    process.state = 'stopping'
    for (const instance of instances) this.#world.fail(instance, 'stopped')
    void (closes ? registry.close() : registry.shutdown()).then(() => {
      const holds = [...this.#world.open].filter((grant) => grant.process === process)
      this.#checker.expect(holds.length === 0, `H3: the stop of ${name} has not waited for its holds`)
      this.#world.kill(process)
    })
  }

  kill(process = this.#pick(this.#world.alive.filter(({ host }) => host > 0))): Process | undefined {
    if (process !== undefined) this.#world.kill(process)
    return process
  }

  async restart(): Promise<void> {
    const process = this.kill()
    if (process !== undefined) await this.start(process.host, process.id)
  }

  ban(): void {
    const target = this.#instance('is put out of service')
    if (target === undefined) return
    const { id } = target.process
    const isWhole = this.#random.chance(0.5)
    const terms = isWhole ? { node: id } : { instance: target.handle!.instance.id }
    const covers = (each: Instance) => (isWhole ? each.process.id === id : each === target)
    const { bans, now, processes } = this.#world
    this.#pull({ kind: 'out-of-service', ...terms }, processes[0], (until) =>
      bans.push({ covers, from: now, until }),
    )
  }

  shift(): void {
    const [version, percent] = [this.#random.pick(VERSIONS), this.#random.pick([0, 30, 100])]
    this.#pull({ kind: 'shift', service: 'Docs', version, percent })
  }

  /** A freeze, or a lever for one node. */
  blind(): void {
    const process = this.#pick(this.#world.awake)
    if (process === undefined) return
    const node = this.#random.pick(this.#world.alive).id
    const terms = this.#random.pick([
      { kind: 'freeze' },
      { kind: 'out-of-service', node },
      { kind: 'shift', service: 'Docs', version: '1.0.0', percent: 100 },
    ])
    this.#pull({ ...terms, scope: 'node' }, process, (until) => {
      process.blindUntil = Math.max(process.blindUntil, until + this.#world.newsMs)
    })
  }

  pause(): void {
    const world = this.#world
    const process = this.#pick(world.awake)
    if (process === undefined) return
    const share = this.#random.pick([0.02, 0.1, 0.4, 0.7, 1.2, 3])
    const ms = share * world.times.downPeriodMs
    world.note(`${process.name} pauses for ${ms} ms`)
    process.clock.stall(ms)
    if (share >= 0.4) process.wokeAt = world.now + ms
    const parts = (one: number, other: number) => share > 0.1 && [one, other].includes(process.host)
    world.troubles.push({ until: world.now + ms, parts })
  }

  split(kind = this.#random.pick(['both ways', 'both ways', 'inwards', 'outwards', 'one link'])): void {
    const world = this.#world
    const { now, times } = world
    if (now <= this.#linksBusyUntil) return
    const hosts = world.alive.map(({ host }) => ({ host, rank: this.#random.next() }))
    const shuffled = hosts.sort((a, b) => a.rank - b.rank).map(({ host }) => host)
    const count =
      kind === 'one link' ? 1 : this.#random.pick([1, Math.ceil(hosts.length / 3), hosts.length >> 1])
    const side = shuffled.slice(0, count)
    const until = now + this.#random.pick([0.05, 0.4, 0.7, 1.5, 3]) * times.downPeriodMs
    this.#cut(kind, side, until, kind === 'one link' ? shuffled.slice(1, 2) : undefined)
  }

  #cut(kind: string, side: number[], until: number, others?: number[]): Split {
    const world = this.#world
    const { net, now } = world
    // Further hosts may replace those that vanish.
    const rest =
      others ??
      Array.from({ length: this.#hosts.at(-1)! + 9 }, (_, host) => host).filter(
        (host) => !side.includes(host),
      )
    const split = { deaf: side, from: now, until }
    world.note(`the hosts ${side.join()} are cut from ${rest.join()}, ${kind}, until ${until}`)
    if (kind !== 'outwards') net.oneWay(rest.map(addressOf), side.map(addressOf))
    if (kind !== 'inwards') net.oneWay(side.map(addressOf), rest.map(addressOf))
    if (kind === 'both ways' || kind === 'inwards') this.#checker.split(split)
    net.clock.setTimer(() => world.heal(), until - now)
    this.#linksBusyUntil = until
    world.troubles.push({ until, parts: (one, other) => side.includes(one) !== side.includes(other) })
    return split
  }

  /** The messages of one host are slow, so it hears all news late. */
  lag(): void {
    const { net, now, troubles, times } = this.#world
    const { host } = this.#random.pick(this.#world.alive)
    const [maxMs, forMs] = [this.#random.pick([100, 400, 1_000]), this.#random.pick([1_000, 5_000])]
    const others = this.#hosts.filter((each) => each !== host).map(addressOf)
    this.#world.note(`the messages of host ${host} take up to ${maxMs} ms, for ${forMs} ms`)
    net.setFaults(addressOf(host), others, { delayMs: [maxMs / 2, maxMs] })
    net.clock.setTimer(() => net.setFaults(addressOf(host), others, {}), forMs)
    const parts = (one: number, other: number) =>
      maxMs > times.downPeriodMs / 10 && [one, other].includes(host)
    troubles.push({ until: now + forMs, parts })
  }

  /** A few more than the size, for rollouts. */
  get #hosts(): number[] {
    const { story, lostHosts } = this.#world
    const hosts = Array.from({ length: story.size + 2 + lostHosts.length }, (_, host) => host)
    return hosts.filter((host) => !lostHosts.includes(host))
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices.length === 0 ? undefined : this.#random.pick(choices)
  }

  #instance(what: string): Instance | undefined {
    const all = this.#world.awake.flatMap(({ instances }) => instances)
    const instance = this.#pick(all.filter(({ state, handle }) => state === 'ready' && handle !== undefined))
    if (instance !== undefined)
      this.#world.note(`instance ${instance.number} of ${instance.process.name} ${what}`)
    return instance
  }

  /** @param record - is called first, because a lever acts on its own node at once */
  #pull(terms: object, process = this.#world.processes[0]!, record?: (until: number) => void): void {
    if (!this.#world.awake.includes(process)) return
    const forMs = this.#random.pick([1_000, 3_000, 3 * this.#world.newsMs])
    this.#world.note(`${process.name} pulls ${JSON.stringify(terms)} for ${forMs} ms`)
    record?.(this.#world.now + forMs)
    process.registry.levers.pull({ ...terms, reason, forMs } as LeverSpec)
    this.#world.leversEndAt = Math.max(this.#world.leversEndAt, this.#world.now + forMs)
  }
}
