// The words for an instance. The views show them, and the filter searches them.
import type { CallOptions, Instance } from '../../registry/api/types.ts'
import { dayAndTime, number } from './format.ts'
import { joinValues, type Searchable } from './words.ts'

/** `…x7Kq2p/…/3`: the ends of the id of the node and of the id of the instance. */
export const shortIdOf = (id: string): string => id.replace(/^.*?(.{0,6})\/\d+(\/\d+)$/s, '…$1/…$2')

export const describeCalls = ({ timeoutMs, retry }: CallOptions): string =>
  `timeout ${number(timeoutMs)} ms, ${retry.limit === 0 ? 'no retry' : `retry ${retry.limit} × after ${number(retry.afterMs)} ms`}`

/** Undefined: no lever acts on the instance. */
export const describeMarks = ({ levers }: Instance): string | undefined =>
  levers?.map(({ id, kind, reason }) => `${kind} ${id} (${reason})`).join(', ')

/** Undefined: it has none. */
export const describeCapabilities = ({ capabilities }: Instance): string | undefined =>
  Object.entries(capabilities)
    .map(([name, state]) => `${name}: ${state}`)
    .join(', ') || undefined

type Details = Omit<Searchable, 'names'>

/** All rows are made anew after each change, but most instances stay the same objects. */
const texts = new WeakMap<Instance, Details>()

/** All that the page shows of an instance, in lower case, except for its names and its state. */
export function detailsOf(instance: Instance): Details {
  const known = texts.get(instance)
  if (known !== undefined) return known
  const { id, version, address, zone, reason, weight, levers, functions, metadata, registeredAt } = instance
  const text = joinValues([
    version,
    address,
    zone,
    reason,
    levers && 'lever',
    describeMarks(instance),
    describeCapabilities(instance),
    weight,
    dayAndTime(registeredAt),
    ...Object.entries(functions).map(([name, options]) => `${name} ${describeCalls(options)}`),
    describeCalls(instance),
    JSON.stringify(metadata),
  ])
  const details = { text, ids: joinValues([id, shortIdOf(id)]) }
  texts.set(instance, details)
  return details
}
