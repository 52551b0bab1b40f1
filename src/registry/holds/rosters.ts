import { isRecord } from '../../base/validation.ts'
import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { LeverMark } from '../api/levers.ts'
import { hashText } from '../balance/hash.ts'
import { isShifted } from '../balance/lever-shares.ts'
import { instanceId, type ServiceEntry } from '../definition/instance.ts'
import type { KeyMap } from './key-map.ts'

/** What a node tells the other nodes of a service that uses holds. `Agreement` has the rules. */
export type Roster = {
  /** The number of the node's epoch. It rises when its placement changes, and when it stops or resumes taking keys. */
  readonly spell: number
  /** `out`: it takes no keys. `new`: it may not know of all other instances yet. */
  readonly state: 'out' | 'new' | 'sure'
  /** The stamps of the ready nodes that it knows, sorted and joined by spaces. */
  readonly stamps: string
  readonly levers: readonly OwnLever[]
  /** The refs of its instances that are within their `observeMs`. Missing if there are none. */
  readonly observed?: readonly number[]
  /** When the epoch began, ms since 1970. */
  readonly since?: number
}

/**
 * A lever for the whole cluster that a node applies to some of its own instances. Nodes may disagree about levers, for example if one
 * cannot reach the administrator. So for holds, an instance has only the levers that its own node lists.
 */
export type OwnLever = Pick<LeverMark, 'id' | 'kind' | 'shift'> & { readonly refs: readonly number[] }

export function ownLeversOf(entries: readonly ServiceEntry[]): OwnLever[] {
  const levers = new Map<string, OwnLever & { readonly refs: number[] }>()
  for (const { ref, levers: marks = [] } of entries)
    for (const { id, kind, shift } of marks)
      levers.getOrInsert(id, { id, kind, ...(shift && { shift }), refs: [] }).refs.push(ref)
  return [...levers.values()]
}

export const marksIn = (roster: Roster | undefined, { ref }: ServiceEntry): LeverMark[] =>
  roster?.levers.flatMap(({ refs, ...mark }) => (refs.includes(ref) ? { ...mark, reason: '' } : [])) ?? []

const isOwnLever = (value: unknown): boolean =>
  isRecord(value) &&
  typeof value['id'] === 'string' &&
  Array.isArray(value['refs']) &&
  (value['shift'] === undefined ||
    (isRecord(value['shift']) && typeof value['shift']['percent'] === 'number'))

const isRoster = (meta: unknown): meta is Roster =>
  isRecord(meta) &&
  typeof meta['spell'] === 'number' &&
  typeof meta['stamps'] === 'string' &&
  Array.isArray(meta['levers']) &&
  meta['levers'].every(isOwnLever) &&
  Array.isArray(meta['observed'] ?? []) &&
  typeof (meta['since'] ?? 0) === 'number'

/** The valid rosters, by node. A `state` that only a later release knows counts as `new`. */
export const readRosters = (entries: readonly Entry<Json>[]): Map<NodeId, Roster> =>
  new Map(entries.flatMap(({ node, meta }) => (isRoster(meta) ? [[node, meta]] : [])))

/**
 * All that decides which keys the hash gives to each ready node. Usually, the order of two instances for a key depends only on these
 * two. Under a lever `shift` it depends on all instances, so a change of one changes the placements of all.
 */
export function placementsOf({ ready, byNode }: KeyMap): Map<NodeId, string> {
  const describe = (entries: Iterable<ServiceEntry>): string =>
    [...entries]
      .map((entry) => {
        const shifts = entry.levers?.flatMap(({ id, shift }) => (shift === undefined ? [] : id)) ?? []
        return `${instanceId(entry)} ${entry.meta.weight ?? ''} ${shifts.sort().join()}`
      })
      .sort()
      .join()
  const ofAll = ready.values().some(isShifted) ? hashText(describe(ready.values()), 0) : ''
  return new Map([...byNode].map(([node, entries]) => [node, `${describe(entries)} ${ofAll}`]))
}

/** A short name for one epoch of a node. The epoch of a node without a roster is 0. */
export const stampOf = (placement: string, epoch = 0): string =>
  hashText(`${epoch} ${placement}`, 0).toString(36)
