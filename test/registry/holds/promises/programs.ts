import type { HoldOptions } from '../../../../src/index.ts'
import { serve } from '../../../../src/service/index.ts'
import type { SeededRandom } from '../../../../src/testing/index.ts'
import { JOBS, type Checker } from './checker.ts'
import { isOffered, type Grant, type Instance, type Process, type World } from './world.ts'

export const VERSIONS = ['1.0.0', '1.1.0', '2.0.0']
export const WEIGHTS = [0, 1, 10, 100, 100, 100, 1_000]
/** The longest time from an abort to the release, ms. It is below `graceMs`. */
export const SAVE_MS = 2_000

const movableIn = ({ isEarlier }: Process, movable: boolean): HoldOptions => (isEarlier ? {} : { movable })

/** What the programs do: they offer instances, stand by for the jobs, and open documents. */
export class Programs {
  /** The requests for documents that have no answer yet. */
  readonly pending = new Set<{ readonly process: Process; readonly key: string }>()
  /** The same for jobs. */
  readonly standbys = new Set<{ readonly process: Process; readonly key: string }>()
  readonly #world: World
  readonly #checker: Checker
  readonly #random: SeededRandom
  readonly #loops = new Set<string>()
  #documents = 0

  constructor(world: World, checker: Checker) {
    this.#world = world
    this.#checker = checker
    this.#random = world.net.random.fork('programs')
  }

  offer(process: Process): void {
    const [world, random] = [this.#world, this.#random]
    const { now, instances } = world
    const number = instances.length
    const instance: Instance = {
      number,
      process,
      startedAt: now,
      state: 'ready',
      failedAt: -1,
      activeAt: now,
    }
    const [version, weight] = [random.pick(VERSIONS), random.pick(WEIGHTS)]
    const definition = { name: 'Docs', version, weight, metadata: { number } }
    const serves = random.chance(0.4) && !process.isEarlier
    const health = random.chance(0.4) ? this.#probeOf(instance) : undefined
    const observeMs = random.pick([0, 500, 3_000])
    instances.push(instance)
    process.instances.push(instance)
    world.note(`${process.name} ${serves ? 'serves' : 'registers'} ${JSON.stringify(definition)}`)
    const begin = (handle: Instance['handle']) => {
      instance.handle = handle
      if (process.state !== 'running') return
      for (const key of JOBS) void this.#standBy(process, key)
      this.#visit(process)
    }
    if (serves)
      serve(process.registry, definition, (_, response) => response.end(), { health, observeMs }).then(
        begin,
        (error: unknown) =>
          this.#checker.expect(process.state !== 'running', `serve rejects: ${String(error)}`),
      )
    else begin(process.registry.register(definition, { health }))
  }

  /** All programs ask for some new documents at about the same time, so their claims cross the news of a change. */
  rush(): void {
    this.#documents += 6
    for (const process of this.#world.awake) this.#visit(process)
  }

  /** Resolves with undefined if the process does not get the key. */
  async ask(process: Process, key: string, options: HoldOptions, saveMs: number): Promise<Grant | undefined> {
    const request = { process, key }
    const requests = JOBS.includes(key) ? this.standbys : this.pending
    requests.add(request)
    try {
      const hold = await process.registry.hold('Docs', key, options)
      if (process.state === 'dead') return undefined
      if (hold === undefined) {
        // An instance may have started between the answer and this callback.
        const earlier = process.instances.filter(({ startedAt }) => startedAt < this.#world.now)
        const hasEnded = earlier.every(({ state }) => state === 'stopped')
        this.#checker.expect(options.wait === true && hasEnded, `the wait of ${process.name} for ${key} ends`)
        return undefined
      }
      const grant = this.#checker.granted(process, hold, options.movable === true)
      const onAbort = () => {
        if (!this.#world.open.has(grant)) return
        this.#checker.aborted(grant)
        const afterMs = Math.max(0, this.#world.outageUntil - this.#world.now) + saveMs
        if (afterMs === 0) this.release(grant)
        else process.clock.setTimer(() => this.release(grant), afterMs)
      }
      if (hold.signal.aborted) onAbort()
      else hold.signal.addEventListener('abort', onAbort)
      return grant
    } catch (error) {
      const { code } = error as { code?: string }
      const isRefusal =
        code === 'ROLLCALL_NOT_OWNER' || (code === 'ROLLCALL_CLOSED' && process.state !== 'running')
      const isExpected = (isRefusal && options.wait !== true) || error === options.signal?.reason
      this.#checker.counts.refusals++
      this.#checker.expect(isExpected, `hold rejects on ${process.name}: ${String(error)}`)
      return undefined
    } finally {
      requests.delete(request)
    }
  }

  release(grant: Grant): void {
    if (this.#world.open.has(grant)) this.#world.note(`${grant.process.name} releases ${grant.hold.key}`)
    this.#world.end(grant)
    grant.hold.release()
  }

  /** It asks again while it still holds the key, so one request of the process always waits. */
  async #standBy(process: Process, key: string): Promise<void> {
    const loop = `${process.name} ${key}`
    if (this.#loops.has(loop)) return
    this.#loops.add(loop)
    do
      await this.ask(
        process,
        key,
        { wait: true, ...movableIn(process, JOBS.indexOf(key) % 2 === 0) },
        this.#drawSaveMs(),
      )
    while (this.#checker.broken.length === 0 && process.instances.some(isOffered))
    this.#loops.delete(loop)
  }

  #visit(process: Process): void {
    if (!process.instances.some(({ handle }) => handle !== undefined)) return
    const [random, { clock }] = [this.#random, process]
    const open = async (key: string) => {
      const patience = new AbortController()
      const wait = random.chance(0.5)
      if (wait) clock.setTimer(() => patience.abort('too late'), random.between(0, 5_000))
      const grant = await this.ask(
        process,
        key,
        { wait, signal: patience.signal, ...movableIn(process, random.chance(0.5)) },
        this.#drawSaveMs(),
      )
      if (grant !== undefined)
        clock.setTimer(() => this.release(grant), random.pick([0, 20, 1_000, 3_000, 3_000]))
    }
    for (let back = 0; back < 8; back++) {
      const key = `doc ${this.#documents - back}`
      const afterMs = random.between(0, random.pick([0, 0, 10, 300, 2_000]))
      if (afterMs === 0) void open(key)
      else clock.setTimer(() => void open(key), afterMs)
    }
  }

  /** Each instance has its own period, so the probes are out of step. */
  #probeOf(instance: Instance) {
    const world = this.#world
    instance.probeFailsUntil = -Infinity
    const check = () => {
      const passes = world.now >= Math.max(instance.probeFailsUntil!, world.outageUntil)
      if (instance.state === (passes ? 'unready' : 'ready')) {
        world.note(`the probe of instance ${instance.number} ${passes ? 'passes' : 'fails'}`)
        if (passes) instance.state = 'ready'
        else world.fail(instance, 'unready')
      }
      return passes
    }
    return { readiness: { check, periodMs: this.#random.pick([300, 700, 1_500]), fall: 1 } }
  }

  #drawSaveMs(): number {
    return this.#random.pick([0, 10, 300, SAVE_MS])
  }
}
