import { setTimeout } from 'node:timers/promises'
import type { SeededRandom } from '../../src/testing/index.ts'
import { monotonicNow } from '../processes/child-protocol.ts'
import type { Checks } from './checks.ts'
import { PERIODS, type SoakCluster } from './soak-cluster.ts'
import type { Member } from './member.ts'
import type { Operations } from './operations.ts'
import type { InstanceEvent, Write } from './messages.ts'

/** After a pause of this length, others may see the process go down. */
const LONG_LAG_MS = PERIODS.downPeriodMs / 10

type Kind = 'short split' | 'long split' | 'freeze'

/** Changes of a node while some others cannot see them: one registration, one update and one removal. */
interface Changes {
  readonly member: Member
  /** The expected event of each change, by instance id. */
  readonly events: ReadonlyMap<string, InstanceEvent['event']>
  /** Ids of the instances that do not change. */
  readonly standing: readonly string[]
}

/**
 * Splits the cluster or freezes some members, with changes on both sides. Each observer must get one event for
 * each change. Nodes that it could not reach for longer than `downPeriodMs` must also go down and up.
 */
export class Splits {
  readonly #cluster: SoakCluster
  readonly #checks: Checks
  readonly #operations: Operations
  readonly #random: SeededRandom
  #rounds = 0
  /** Rounds in which a process paused by itself. Their down events cannot be predicted. */
  #disturbed = 0

  constructor(cluster: SoakCluster, checks: Checks, operations: Operations, random: SeededRandom) {
    this.#cluster = cluster
    this.#checks = checks
    this.#operations = operations
    this.#random = random
  }

  get figures() {
    return { rounds: this.#rounds, disturbed: this.#disturbed }
  }

  /** Runs one round. All members must be running. */
  async round(): Promise<void> {
    const random = this.#random.fork(`round ${this.#rounds++}`)
    const kind = random.pick<Kind>(['short split', 'short split', 'long split', 'freeze'])
    const { members } = this.#cluster
    // All nodes must know these instances before, so that only the changes cause events.
    for (const member of members) {
      await member.apply([member.registration(random), member.registration(random)])
    }
    await this.#checks.quiet()
    await Promise.all(this.#cluster.running.map(({ life }) => life.child.ask('record')))
    const startedAt = monotonicNow()
    const side = random.pick(SIDES).map((index) => members[index]!)
    const others = members.filter((member) => !side.includes(member))
    this.#operations.note(`split round: ${kind}`, side.map(({ name }) => name).join(' and '))

    const changes =
      kind === 'freeze' ? await this.#freeze(random, side) : await this.#split(kind, random, side, others)
    await this.#checks.quiet()

    const recorded = await Promise.all(
      members.map(async (observer) => ({
        observer,
        events: (await observer.life?.child.ask('recorded')) ?? [],
      })),
    )
    const downs = this.#downsSince(startedAt)
    if (downs.some((pair) => pair.times > 1 || pair.times !== Number(isApart(kind, side, pair)))) {
      // Other down events than expected are a failure, unless a process paused by itself.
      if (!this.#stoodStill(startedAt, kind === 'freeze' ? side : []))
        throw new Error(this.#withEvents(`split, ${kind}: unexpected down events`, startedAt))
      this.#disturbed++
      if (downs.some(({ times }) => times > 1)) return
    }
    const wrong = recorded.flatMap(({ observer, events }) => {
      const expected = changes.flatMap((each) => {
        const { times } = downs.find((one) => one.observer === observer && one.owner === each.member) ?? {
          times: 0,
        }
        return expectedOf(each, times === 0 ? 'never' : kind === 'freeze' ? 'after' : 'meanwhile')
      })
      return difference(observer.name, events, expected)
    })
    if (wrong.length > 0)
      throw new Error(this.#withEvents([`split, ${kind}:`, ...wrong].join('\n'), startedAt))
  }

  /** How often each member went down for each other member. */
  #downsSince(since: number): Downs[] {
    const { members } = this.#cluster
    return members.flatMap((observer) =>
      members
        .filter((owner) => owner !== observer)
        .map((owner) => ({
          observer,
          owner,
          times: (observer.life?.child.events ?? []).filter(
            ({ kind, at, node }) => kind === 'node_down' && at > since && node === owner.life?.id,
          ).length,
        })),
    )
  }

  /** Adds all events of the round to a message. */
  #withEvents(what: string, since: number): string {
    const eventLines = this.#cluster.running.flatMap(({ member, life }) => [
      `  ${member.name} events since the start of the round at ${since.toFixed(0)}:`,
      ...life.child.events.filter(({ at }) => at > since).map((each) => `    ${JSON.stringify(each)}`),
    ])
    return [what, ...eventLines].join('\n')
  }

  async #split(kind: Kind, random: SeededRandom, side: readonly Member[], others: readonly Member[]) {
    await this.#cluster.cut(side, others)
    const lengthMs = PERIODS.downPeriodMs * (kind === 'long split' ? 1.6 : 0.2)
    await setTimeout(lengthMs / 2)
    const changes: Changes[] = []
    for (const member of this.#cluster.members) changes.push(await change(member, random))
    await setTimeout(lengthMs / 2)
    await this.#cluster.heal()
    return changes
  }

  /** Frozen members make their changes just before the freeze, and the others during it. */
  async #freeze(random: SeededRandom, side: readonly Member[]) {
    const changes: Changes[] = []
    for (const member of side) changes.push(await change(member, random))
    await this.#checks.quiet()
    for (const member of side) this.#cluster.stop(member, 1.6 * PERIODS.downPeriodMs)
    for (const member of this.#cluster.members) {
      if (!side.includes(member)) changes.push(await change(member, random))
    }
    return changes
  }

  /** Whether a process paused by itself. The frozen members do not count. */
  #stoodStill(since: number, frozen: readonly Member[]): boolean {
    return this.#cluster.running.some(
      ({ member, life }) =>
        !frozen.includes(member) &&
        life.child.events.some(
          ({ kind, at, text }) => kind === 'lagged' && at > since && Number(text) > LONG_LAG_MS,
        ),
    )
  }
}

interface Downs {
  readonly observer: Member
  readonly owner: Member
  readonly times: number
}

/** Whether the observer must see the owner go down. */
function isApart(kind: Kind, side: readonly Member[], { observer, owner }: Downs): boolean {
  const [isHere, isThere] = [side.includes(observer), side.includes(owner)]
  return kind === 'long split' ? isHere !== isThere : kind === 'freeze' && isThere && !isHere
}

/** The members of the smaller side, by index. */
const SIDES: readonly (readonly number[])[] = [[0, 1], [2, 3], [0, 4], [1, 2], [3], [0]]

async function change(member: Member, random: SeededRandom): Promise<Changes> {
  const { life } = member
  if (life === undefined) throw new Error(`${member.name} is dead`)
  const before = new Map([...life.services].map(([key, { ref }]) => [key, ref]))
  const [updated, ended] = [...before.keys()].slice(-2)
  if (updated === undefined || ended === undefined) throw new Error(`${member.name} has too few services`)
  const fresh = member.registration(random)
  const writes: Write[] = [
    fresh,
    { kind: 'update', key: updated, metadata: member.metadata(random) },
    { kind: 'unregister', key: ended },
  ]
  await member.apply(writes)
  const incarnation = (await life.child.ask('view')).incarnation
  const idOf = (ref: string | undefined) => `${life.id}/${incarnation}/${ref ?? ''}`
  return {
    member,
    events: new Map<string, InstanceEvent['event']>([
      [idOf(life.services.get(fresh.key)?.ref), 'up'],
      [idOf(before.get(updated)), 'changed'],
      [idOf(before.get(ended)), 'down'],
    ]),
    standing: [...before].filter(([key]) => key !== updated && key !== ended).map(([, ref]) => idOf(ref)),
  }
}

/** The expected events of one member's changes, as lines. `hidden` says when the member was down for the observer. */
function expectedOf({ events, standing }: Changes, hidden: 'never' | 'meanwhile' | 'after'): string[] {
  const downAndUp = (ids: readonly string[]) => ids.flatMap((id) => [`down ${id}`, `up ${id}`])
  const idsOf = (...wanted: readonly InstanceEvent['event'][]) =>
    [...events].filter(([, event]) => wanted.includes(event)).map(([id]) => id)
  const lines = [...events].map(([id, event]) => `${event} ${id}`)
  switch (hidden) {
    case 'never':
      return lines
    case 'meanwhile':
      return [
        ...lines.filter((line) => !line.startsWith('changed')),
        ...downAndUp([...idsOf('changed'), ...standing]),
      ]
    case 'after':
      return [...lines, ...downAndUp([...idsOf('up', 'changed'), ...standing])]
  }
}

/** Compares without the order, because events of different instances can come in any order. */
function difference(
  observer: string,
  events: readonly InstanceEvent[],
  expected: readonly string[],
): string[] {
  const rest = [...expected]
  const surplus = events
    .map(({ event, id }) => `${event} ${id}`)
    .filter((line) => {
      const at = rest.indexOf(line)
      if (at >= 0) rest.splice(at, 1)
      return at < 0
    })
  return [
    ...surplus.slice(0, 10).map((line) => `  ${observer} got an unexpected event: ${line}`),
    ...rest.slice(0, 10).map((line) => `  ${observer} missed an event: ${line}`),
  ]
}
