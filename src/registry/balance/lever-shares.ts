import type { Instance } from '../api/types.ts'

/** Instances that get a fixed share of the lookups together. */
export interface Part<Item> {
  readonly items: readonly Item[]
  /** Above 0. The shares of all parts add up to 1. */
  readonly share: number
}

type Marked = Pick<Instance, 'levers'>

/** Whether a lever `shift` acts on an instance or entry. */
export const isShifted = ({ levers }: Marked): boolean =>
  levers?.some(({ shift }) => shift !== undefined) === true

/** Whether a lever `shift` names the version of an instance, and gives it calls. It then gets them at the weight 0 too. */
export const hasOwnShare = ({ levers }: Marked): boolean =>
  levers?.some(({ shift }) => shift?.of === 'version' && shift.percent > 0) === true

/** Leaves out the instances at 0 %, unless there are no others. */
export function withoutZeroShare<Item>(
  items: readonly Item[],
  instanceOf: (item: Item) => Marked,
): readonly Item[] {
  const wanted = items.filter((item) => !hasZeroShare(instanceOf(item)))
  return wanted.length > 0 ? wanted : items
}

/** Whether a lever `shift` gives the version or the zone of an instance 0 %. */
const hasZeroShare = ({ levers }: Marked): boolean =>
  levers?.some(({ shift }) => shift?.percent === 0) === true

/**
 * Divides instances as the levers `shift` say: first by zone, then each part by version. Instances at 0 % are left out,
 * unless there are no others. Items keep their order, and every node gets the parts in the same order.
 */
export function divide<Item>(items: readonly Item[], instanceOf: (item: Item) => Marked): Part<Item>[] {
  const all = { items: withoutZeroShare(items, instanceOf), share: 1 }
  return divideBy('zone', all, instanceOf).flatMap((part) => divideBy('version', part, instanceOf))
}

/** Instances without a shift get what is left of 100 %. If the sum is not 100 %, all shares are scaled. */
function divideBy<Item>(
  of: 'zone' | 'version',
  whole: Part<Item>,
  instanceOf: (item: Item) => Marked,
): Part<Item>[] {
  const shifted = new Map<string, { readonly items: Item[]; readonly percent: number }>()
  const others: Item[] = []
  for (const item of whole.items) {
    const mark = instanceOf(item).levers?.find(({ shift }) => shift?.of === of)
    if (mark?.shift === undefined) others.push(item)
    else shifted.getOrInsert(mark.id, { items: [], percent: mark.shift.percent }).items.push(item)
  }
  const named = [...shifted].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group)
  const groups = [...named, { items: others, percent: 100 - sumOf(named) }].filter(
    ({ items, percent }) => items.length > 0 && percent > 0,
  )
  const total = sumOf(groups)
  if (total === 0) return [whole]
  return groups.map(({ items, percent }) => ({ items, share: (whole.share * percent) / total }))
}

const sumOf = (groups: readonly { readonly percent: number }[]): number =>
  groups.reduce((sum, { percent }) => sum + percent, 0)
