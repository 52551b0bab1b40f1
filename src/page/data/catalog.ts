import type { Instance } from '../../registry/api/types.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import { compareText, counted, nodeLabel, number, type Tone } from './format.ts'
import type { Searchable } from './words.ts'

/** An instance, with what is known of its node. */
export interface InstanceRow {
  readonly instance: Instance
  readonly nodeName: string
  /** Why lookups avoid its node: a suspicion, or `down`. */
  readonly doubt: string | undefined
  /** Lookups with `keep-last` still return it, although it no longer matches. */
  readonly isStale: boolean
  /** That of its service. It is set when the service has all its rows. */
  health: Service['health']
  /** What the filter searches. It makes this when it first needs it. */
  searchable: Searchable | undefined
}

/** How many instances have one state or one version. */
export type Share = readonly [value: string, count: number]

export interface Service {
  readonly name: string
  readonly rows: readonly InstanceRow[]
  /** Of the whole service, also when a filter has removed rows. */
  readonly health: { readonly tone: Tone; readonly text: string }
}

const HEALTHY: Service['health'] = { tone: 'good', text: 'all ready' }
/** The health of a service of which lookups return only stale instances. */
export const ONLY_STALE: Service['health'] = { tone: 'bad', text: 'only stale' }

/** Such an instance has no node. */
export const isAddedByLever = ({ node }: Instance): boolean => node.startsWith('lever:')

/** All services, sorted by name. Cost: one pass over the instances, and one sort of the names. */
export function servicesOf(
  instances: readonly Instance[],
  stale: readonly Instance[],
  nodes: readonly NodeInfo[],
  unavailable: readonly string[],
  isFrozen = false,
): Service[] {
  const nodesById = new Map(nodes.map((node) => [node.id, node]))
  const hidden = new Map(stale.map((instance) => [instance.id, instance]))
  const byName = new Map<string, InstanceRow[]>(unavailable.map((name) => [name, []]))
  const add = (instance: Instance, isStale: boolean, isHidden: boolean): void => {
    const node = nodesById.get(instance.node)
    // Under a freeze, the instances of a node stay listed after it has gone down or left.
    const hasLeft = isFrozen && node === undefined && !isAddedByLever(instance)
    const isDown = isHidden || hasLeft || node?.status === 'down'
    const nodeName = nodeLabel(instance.node, node?.name || instance.nodeName)
    const row = {
      instance,
      nodeName,
      doubt: isDown ? 'down' : node?.suspicion,
      isStale,
      health: HEALTHY,
      searchable: undefined,
    }
    const rows = byName.get(instance.name)
    if (rows === undefined) byName.set(instance.name, [row])
    else rows.push(row)
  }
  for (const instance of instances) add(instance, hidden.delete(instance.id), false)
  for (const instance of hidden.values()) add(instance, true, true)
  return [...byName.keys()].sort(compareText).map((name) => {
    const rows = byName.get(name) ?? []
    const health = healthOf(rows)
    for (const row of rows) row.health = health
    return { name, rows, health }
  })
}

/**
 * The state that the page shows and filters by. A process that hangs or has died cannot change the state that it has
 * announced. So an instance is `down` on a node that is down, and `suspected` in place of `ready` on a suspected one.
 */
export function stateOf({ instance: { state }, doubt }: InstanceRow): string {
  if (doubt === 'down') return doubt
  return state === 'ready' && doubt !== undefined ? 'suspected' : state
}

/** Whether callers can rely on the instance. The page calls only such an instance ready. */
export const isUsable = (row: InstanceRow): boolean => stateOf(row) === 'ready'

export const usableCount = (rows: readonly InstanceRow[]): number =>
  rows.reduce((count, row) => count + Number(isUsable(row)), 0)

function healthOf(rows: readonly InstanceRow[]): Service['health'] {
  const usable = usableCount(rows)
  if (usable > 0 && usable === rows.length) return HEALTHY
  const suspected = rows.filter((row) => stateOf(row) === 'suspected').length
  const others = rows.length - usable
  if (usable > 0)
    return { tone: 'warn', text: `${number(others)} ${others === suspected ? 'suspected' : 'not ready'}` }
  return rows.some(({ isStale }) => isStale) ? ONLY_STALE : { tone: 'bad', text: 'none ready' }
}

/** Sorts what is wrong to the top. */
export const GRAVITY: Readonly<Record<Tone, number>> = { bad: 0, warn: 1, neutral: 2, good: 3 }

const STATE_TONES: ReadonlyMap<string, Tone> = new Map<string, Tone>([
  ['ready', 'good'],
  ['starting', 'neutral'],
  ['draining', 'warn'],
  ['suspected', 'warn'],
])

/** The colour of a state. An unknown state is not ready. */
export const toneOfState = (state: string): Tone => STATE_TONES.get(state) ?? 'bad'

/** Counts the rows by a value, in the order in which the values first occur. */
function sharesOf(rows: readonly InstanceRow[], valueOf: (row: InstanceRow) => string): Share[] {
  const counts = new Map<string, number>()
  for (const row of rows) counts.set(valueOf(row), (counts.get(valueOf(row)) ?? 0) + 1)
  return [...counts]
}

/** Counts by state, `ready` first. */
export const statesOf = (rows: readonly InstanceRow[]): Share[] =>
  sharesOf(rows, stateOf).sort(([a], [b]) => GRAVITY[toneOfState(b)] - GRAVITY[toneOfState(a)])

/** Counts by version, the highest first. */
export const versionsOf = (rows: readonly InstanceRow[]): Share[] =>
  sharesOf(rows, ({ instance }) => instance.version).sort(([a], [b]) => compareVersions(b, a))

/** Orders versions for display. A pre-release comes before its release. */
export function compareVersions(a: string, b: string): number {
  if (a === b) return 0
  const [[coreA = '', preA], [coreB = '', preB]] = [a.split('-', 2), b.split('-', 2)]
  return (
    compareText(coreA, coreB) || Number(preA === undefined) - Number(preB === undefined) || compareText(a, b)
  )
}

/** The address of each instance, by its id. */
export const addressesOf = (rows: readonly InstanceRow[]): ReadonlyMap<string, string | undefined> =>
  new Map(rows.map(({ instance }) => [instance.id, instance.address]))

/** Number of rows of all these services. */
export const instanceCount = (services: readonly Service[]): number =>
  services.reduce((count, { rows }) => count + rows.length, 0)

/** `3 services, 12 instances`. */
export const describeSize = (services: readonly Service[]): string =>
  `${counted(services.length, 'service')}, ${counted(instanceCount(services), 'instance')}`
