import { createHash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import type { ChildEvent } from '../processes/child-protocol.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import { PERIODS, since, type SoakCluster } from './soak-cluster.ts'
import type { Life, Member } from './member.ts'
import type { View } from './messages.ts'

/** A busy machine may take long. Only nodes that never agree are a failure. */
const DEADLINE_MS = 25_000
const POLL_MS = 50
const QUIET_MS = 4 * PERIODS.broadcastPeriodMs
/** Nodes that join less than a second apart can hand on the last beat of a dead node. P1 allows them to list it for so long. */
const DEAD_SHOWN_MS = PERIODS.downPeriodMs + 3 * PERIODS.broadcastPeriodMs
const HAS_ENDED = 'is up, but has ended'
const MAX_SHOWN = 12
/** Events are checked after this delay. A process reports its pauses late, and they can explain the events. */
const HINDSIGHT_MS = 6_000

interface Observation {
  readonly member: Member
  readonly life: Life
  readonly view: View
}

interface QuietOptions {
  /** Also wait until all nodes are connected with each other and know no dead node. */
  readonly untilPurged?: boolean
}

/** Checks the cluster at quiet moments, and counts the results of the whole run. */
export class Checks {
  readonly #cluster: SoakCluster
  #moments = 0
  #longestMs = 0
  #suspicions = 0
  #falseSuspicions = 0
  #falseDowns = 0
  /** How many events of each process have been checked. */
  readonly #checkedEvents = new WeakMap<Life['child'], number>()

  constructor(cluster: SoakCluster) {
    this.#cluster = cluster
  }

  get figures() {
    return {
      moments: this.#moments,
      longestMs: this.#longestMs,
      suspicions: this.#suspicions,
      falseSuspicions: this.#falseSuspicions,
      falseDowns: this.#falseDowns,
    }
  }

  /**
   * Ends all faults, waits until all nodes see the right services, and checks this again after a few periods. Throws if
   * they do not agree in time, or no longer agree at the second check. Returns how long it took.
   */
  async quiet({ untilPurged = false }: QuietOptions = {}): Promise<number> {
    for (const { stopped } of this.#cluster.members) await stopped
    await this.#cluster.heal()
    const startedAt = monotonicNow()
    let tookMs = await this.#agree(startedAt, untilPurged)
    for (;;) {
      await setTimeout(QUIET_MS)
      const observations = await this.#observe()
      const wrong = this.#wrong(observations)
      if (wrong.length === 0) break
      const mayShowDead = since(startedAt) < DEAD_SHOWN_MS && wrong.some((line) => line.endsWith(HAS_ENDED))
      if (!mayShowDead && !this.#isDisturbed(observations)) {
        throw new Error(await this.#explain('the nodes no longer agree', observations, wrong))
      }
      tookMs = await this.#agree(startedAt, untilPurged)
    }
    this.checkEvents()
    this.#moments++
    // Waiting for a purge is not part of the convergence.
    if (!untilPurged) this.#longestMs = Math.max(this.#longestMs, tookMs)
    return tookMs
  }

  /** Waits until all agree. Returns the time since `startedAt`. */
  async #agree(startedAt: number, untilPurged: boolean): Promise<number> {
    for (;;) {
      const tookMs = since(startedAt)
      const observations = await this.#observe()
      const wrong = [...this.#wrong(observations), ...(untilPurged ? leftovers(observations) : [])]
      if (wrong.length === 0) return tookMs
      const faults = observations.some(({ view }) => view.faults.length > 0)
      if (faults || tookMs > DEADLINE_MS) {
        const what = faults
          ? 'a listener got wrong events'
          : `the nodes still differ after ${DEADLINE_MS} ms without faults`
        throw new Error(await this.#explain(what, observations, wrong))
      }
      await setTimeout(POLL_MS)
    }
  }

  /** Throws if a process has ended by itself, or if a node went down without a reason. */
  checkEvents(): void {
    for (const { member, child } of this.#cluster.crashed) {
      throw new Error(
        [
          `${member.name} has ended by itself: ${JSON.stringify(child.end)}; printed:`,
          ...child.lines.slice(-30),
        ].join('\n'),
      )
    }
    const { running } = this.#cluster
    const settledAt = monotonicNow() - HINDSIGHT_MS
    const fresh = running.map(({ life }) => {
      const { events } = life.child
      const from = this.#checkedEvents.get(life.child) ?? 0
      const young = events.findIndex(({ at }, index) => index >= from && at > settledAt)
      const to = young < 0 ? events.length : young
      this.#checkedEvents.set(life.child, to)
      for (const { kind, at, text } of events.slice(from)) {
        if (kind === 'lagged')
          this.#cluster.disturbances.add(life.id, at - Number(text) - PERIODS.downPeriodMs, at)
      }
      return { life, events: events.slice(from, to) }
    })
    for (const { life, events } of fresh) {
      for (const event of events) this.#checkEvent(life, event)
    }
  }

  #checkEvent(life: Life, { kind, node = '', at, reason }: ChildEvent): void {
    const isSuspicion = kind === 'node_suspected'
    if (!isSuspicion && kind !== 'node_down') return
    if (isSuspicion) this.#suspicions++
    if (this.#cluster.disturbances.affect(at, life.id, node)) return
    if (isSuspicion) this.#falseSuspicions++
    else {
      this.#falseDowns++
      throw new Error(
        `${this.#nameOf(life.id)} saw ${this.#nameOf(node)} go down (${reason ?? ''}), but neither was disturbed`,
      )
    }
  }

  async #observe(): Promise<Observation[]> {
    return Promise.all(
      this.#cluster.running.map(async ({ member, life }) => ({
        member,
        life,
        view: await life.child.ask('view'),
      })),
    )
  }

  /** Whether a process had to wait long for a CPU. Others may then suspect it a little longer. */
  #isDisturbed(observations: readonly Observation[]): boolean {
    const recent = monotonicNow() - PERIODS.downPeriodMs - QUIET_MS
    return observations.some(({ life }) =>
      life.child.events.slice(-20).some(({ kind, at }) => kind === 'lagged' && at > recent),
    )
  }

  #wrong(observations: readonly Observation[]): string[] {
    const expected = expectedLines(observations)
    const digest = createHash('sha256').update(expected.join('\n')).digest('hex')
    return observations.flatMap(({ member, view }) => {
      const wrong = view.faults.map((fault) => `must not happen: ${fault}`)
      if (view.rejected > 0) wrong.push(`rejected ${view.rejected} messages or services`)
      if (view.digest !== digest) wrong.push('services() differs from what is registered')
      for (const { life } of observations) {
        const node = view.nodes.find(({ id }) => id === life.id)
        const { incarnation } = observations.find((observation) => observation.life === life)?.view ?? view
        const name = this.#nameOf(life.id)
        if (node?.status !== 'up') wrong.push(`${name} is ${node?.status ?? 'unknown'}, but runs`)
        else if (node.incarnation !== incarnation) wrong.push(`${name} is shown with a wrong incarnation`)
        if (node?.suspect !== undefined) wrong.push(`${name} is suspect: ${node.suspect}`)
      }
      for (const { id, status } of view.nodes) {
        if (status === 'up' && observations.every(({ life }) => life.id !== id))
          wrong.push(`${id} ${HAS_ENDED}`)
      }
      return wrong.map((each) => `${member.name}: ${each}`)
    })
  }

  async #explain(
    what: string,
    observations: readonly Observation[],
    wrong: readonly string[],
  ): Promise<string> {
    const expected = new Set(expectedLines(observations))
    const details = await Promise.all(
      observations.map(async ({ member, life }) => {
        const seen = new Set(await life.child.ask('visible'))
        const missing = [...expected].filter((line) => !seen.has(line))
        const extra = [...seen].filter((line) => !expected.has(line))
        const lastEvents = life.child.events.slice(-MAX_SHOWN).map((each) => `    ${JSON.stringify(each)}`)
        return [
          `  ${member.name} (${life.id}) lacks ${missing.length} and has ${extra.length} too many of ${expected.size}`,
          ...missing.slice(0, MAX_SHOWN).map((line) => `    lacks ${line}`),
          ...extra.slice(0, MAX_SHOWN).map((line) => `    has   ${line}`),
          '    last events:',
          ...lastEvents,
        ]
      }),
    )
    return [what, ...wrong.map((each) => `  ${each}`), ...details.flat()].join('\n')
  }

  #nameOf(id: string): string {
    return this.#cluster.members.find(({ life }) => life?.id === id)?.name ?? id
  }
}

const expectedLines = (observations: readonly Observation[]): string[] =>
  observations.flatMap(({ member, view }) => member.expected(view.incarnation)).sort()

/** Dead nodes that are still known, and missing connections, as lines. */
const leftovers = (observations: readonly Observation[]): string[] =>
  observations.flatMap(({ member, view }) => {
    const [nodes, neighbours] = [
      view.nodes.length - observations.length,
      observations.length - 1 - view.neighbours,
    ]
    return nodes === 0 && neighbours === 0
      ? []
      : [`${member.name}: knows ${nodes} dead nodes and lacks ${neighbours} neighbours`]
  })
