import { SeededRandom } from '../../src/testing/index.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { LeakCheck } from './leak-check.ts'
import { callRound } from './calls.ts'
import { Checks } from './checks.ts'
import { since, type SoakCluster } from './soak-cluster.ts'
import { load, loadLines, type LoadFigures } from './load.ts'
import { Operations } from './operations.ts'
import type { Counts } from './messages.ts'
import { Splits } from './splits.ts'

const STEPS_PER_ROUND = 12
/** Rounds between two readings of what the residents use. */
const ROUNDS_PER_READING = 8
const ROUNDS_PER_LOAD = 25
/** Time for the end of the run: a purge, and a reading. */
const LAST_READING_MS = 15_000

/** Runs random operations in rounds until the time is over. All nodes must agree after each round. */
export class Soak {
  readonly #cluster: SoakCluster
  readonly #random: SeededRandom
  readonly #operations: Operations
  readonly #checks: Checks
  readonly #leaks: LeakCheck
  readonly #splits: Splits
  readonly #loads: LoadFigures[] = []
  #counts: readonly { readonly name: string; readonly counts: Counts }[] = []
  #rounds = 0
  #calls = 0

  constructor(cluster: SoakCluster, seed: number) {
    this.#cluster = cluster
    this.#random = new SeededRandom(seed)
    this.#operations = new Operations(cluster, this.#random.fork('operations'))
    this.#checks = new Checks(cluster)
    this.#leaks = new LeakCheck(cluster)
    this.#splits = new Splits(cluster, this.#checks, this.#operations, this.#random.fork('splits'))
  }

  /** The last operations, as lines. */
  get last(): readonly string[] {
    return this.#operations.last
  }

  get progress(): string {
    const { moments, longestMs } = this.#checks.figures
    const operations = Object.values(this.#operations.counts).reduce((sum, each) => sum + each, 0)
    return `${operations} operations, ${moments} quiet moments, longest convergence ${longestMs.toFixed(0)} ms`
  }

  /** Runs for this long. Throws at the first failed check. */
  async run(ms: number): Promise<void> {
    const startedAt = monotonicNow()
    await this.#checks.quiet()
    // Run everything once. Then code is loaded and caches are filled before the first reading.
    await this.#operations.each()
    await this.#round()
    await this.#read()
    do await this.#round()
    while (since(startedAt) < ms - LAST_READING_MS)
    await this.#read()
    this.#counts = await Promise.all(
      this.#cluster.residents.map(async ({ name, life }) => {
        if (life === undefined) throw new Error(`${name} is dead`)
        return { name, counts: await life.child.ask('counts') }
      }),
    )
    for (const member of this.#cluster.members) await this.#cluster.close(member)
  }

  async #round(): Promise<void> {
    for (let step = 0; step < STEPS_PER_ROUND; step++) {
      await this.#operations.step()
      this.#checks.checkEvents()
    }
    await this.#checks.quiet()
    await this.#operations.restoreAll()
    if (this.#rounds % ROUNDS_PER_LOAD === 0) {
      this.#loads.push(
        await load(this.#cluster, this.#checks, this.#operations, this.#random.fork(`load ${this.#rounds}`)),
      )
    }
    this.#calls += await callRound(
      this.#cluster,
      this.#operations,
      this.#random.fork(`calls ${this.#rounds}`),
    )
    await this.#splits.round()
    if (this.#rounds % 2 === 1) await this.#splits.round()
    this.#rounds++
    if (this.#rounds % ROUNDS_PER_READING === 0) await this.#read()
  }

  /** Brings the cluster back to its first state, and measures what the residents use. */
  async #read(): Promise<void> {
    await this.#operations.restoreAll()
    await this.#checks.quiet()
    await this.#operations.clear()
    await this.#checks.quiet({ untilPurged: true })
    await this.#leaks.read()
  }

  /** A report of the run, as lines. */
  report(): string[] {
    const { moments, longestMs, suspicions, falseSuspicions } = this.#checks.figures
    const { rounds, disturbed } = this.#splits.figures
    return [
      'operations:',
      ...Object.entries(this.#operations.counts)
        .sort(([, a], [, b]) => b - a)
        .map(([name, count]) => `  ${String(count).padStart(5)}  ${name}`),
      `quiet moments checked: ${moments}; longest convergence: ${longestMs.toFixed(0)} ms`,
      `suspicions: ${suspicions}, of them without a disturbance: ${falseSuspicions}`,
      `${rounds} rounds, of them ${disturbed} in which a process paused by itself`,
      `calls: ${this.#calls}`,
      ...this.#loads.flatMap((figures) => loadLines(figures)),
      ...this.#counts.flatMap(({ name, counts }) => [
        `${name}: longest pause of the event loop, including SIGSTOP, ${counts.worstLagMs.toFixed(0)} ms; ` +
          `messages published ${counts.published}, received ${counts.received}; syncs started ${counts.syncs}`,
        `${name}: events ${Object.entries(counts.events)
          .map(([event, count]) => `${event} ${count}`)
          .join(', ')}`,
      ]),
      `readings of the resources: ${this.#leaks.readings}`,
      ...this.#leaks.lines(),
    ]
  }
}
