import { RollcallError } from '../base/errors.ts'
import type { Registry } from '../registry/registry.ts'
import type { Tracker } from '../tracker/tracker.ts'

/** What a question is about. */
export type Subject = Registry | Tracker

export const isRegistry = (subject: Subject): subject is Registry => 'tracker' in subject

export const trackerOf = (subject: Subject): Tracker => (isRegistry(subject) ? subject.tracker : subject)

/** Throws `ROLLCALL_INVALID_ARGUMENT` for a tracker. */
export function registryOf(subject: Subject): Registry {
  if (isRegistry(subject)) return subject
  throw new RollcallError(
    'ROLLCALL_INVALID_ARGUMENT',
    'This command needs a registry, but the process has opened the console of a tracker. Try topics, list, nodes or pubsubs',
  )
}

/** The word for it in messages. */
export const nounOf = (subject: Subject): string => (isRegistry(subject) ? 'registry' : 'tracker')

export interface TopicCount {
  readonly topic: string
  readonly entries: number
}

export type ListedEntry = ReturnType<Tracker['entriesOf']>[number] & { readonly nodeName: string }

/** All topics by name. Those of the library begin with `$`. */
export const topicsOf = (tracker: Tracker): TopicCount[] =>
  tracker
    .topics()
    .sort()
    .map((topic) => ({ topic, entries: tracker.count(topic) }))

/** The entries of a topic by key, each with the name of its node. */
export function entriesIn(tracker: Tracker, topic: string): ListedEntry[] {
  const names = new Map(tracker.nodes().map(({ id, name }) => [id, name]))
  return tracker
    .list(topic)
    .sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
    .map((entry) => ({ ...entry, nodeName: names.get(entry.node) ?? '' }))
}
