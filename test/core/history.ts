import * as fc from 'fast-check'
import type { Entry, Frame, Head, Put, Write } from '../../src/core/frame.ts'

/** One action of an owner. Tests replay these actions one by one to get the expected entries. */
export type Step =
  | { kind: 'join'; topic: string; key: string }
  | { kind: 'update'; pick: number }
  | { kind: 'leave'; pick: number }

/** All writes of one incarnation, in order. */
export interface OwnerLog {
  readonly incarnation: number
  readonly writes: readonly Write<number>[]
}

const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('join' as const),
      topic: fc.constantFrom('a', 'b'),
      key: fc.constantFrom('x', 'y', 'z'),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('update' as const), pick: fc.nat(99) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('leave' as const), pick: fc.nat(99) }) },
)

const steps = (maxLength: number): fc.Arbitrary<Step[]> => fc.array(step, { maxLength, size: 'max' })

/** The logs of one owner, lowest incarnation first. Every meta is a unique number, so all writes differ. */
export const ownerLogs = fc
  .array(steps(24), { minLength: 1, maxLength: 3 })
  .map((all) => all.map((each, index) => createLog((index + 1) * 10, each)))

export function createLog(incarnation: number, all: readonly Step[]): OwnerLog {
  const writes: Write<number>[] = []
  const held = new Map<number, Put<number>>()
  for (const each of all) {
    const version = writes.length + 1
    const meta = incarnation * 1_000 + version
    if (each.kind === 'join') {
      const put: Put<number> = { kind: 'put', version, ref: version, topic: each.topic, key: each.key, meta }
      held.set(version, put)
      writes.push(put)
      continue
    }
    const old = [...held.values()][each.pick % Math.max(1, held.size)]
    if (old === undefined) continue
    if (each.kind === 'update') {
      const put: Put<number> = { ...old, version, meta }
      held.set(old.ref, put)
      writes.push(put)
    } else {
      held.delete(old.ref)
      writes.push({ kind: 'remove', version, ref: old.ref })
    }
  }
  return { incarnation, writes }
}

/** The entries of the owner at a head, by ref. Replays its writes up to this head one by one. */
export function entriesAt(history: readonly OwnerLog[], head: Head): Map<number, Omit<Put<number>, 'kind'>> {
  const entries = new Map<number, Omit<Put<number>, 'kind'>>()
  for (const write of history.find((each) => each.incarnation === head.incarnation)?.writes ?? []) {
    if (write.version > head.version) break
    if (write.kind === 'remove') entries.delete(write.ref)
    else {
      const { version, ref, topic, key, meta } = write
      entries.set(ref, { version, ref, topic, key, meta })
    }
  }
  return entries
}

/** The frame `(from, to]`: the last write to each ref, or the live entries if `from` is 0. */
export function frameBetween(
  history: readonly OwnerLog[],
  log: OwnerLog,
  from: number,
  to: number,
): Frame<number> {
  const { incarnation } = log
  if (from === 0) {
    const live = [...entriesAt(history, { incarnation, version: to }).values()]
    const writes = live
      .map((put): Put<number> => ({ kind: 'put', ...put }))
      .sort((a, b) => a.version - b.version)
    return { incarnation, from, to, writes }
  }
  const range = log.writes.filter((write) => write.version > from && write.version <= to)
  const writes = range.filter(
    (write) => !range.some((later) => later.ref === write.ref && later.version > write.version),
  )
  return { incarnation, from, to, writes }
}

/** A history, and some frames of it. As on a network, they can have any range, and come late, twice or never. */
export const historyAndFrames = ownerLogs.chain((history) =>
  fc.record({
    history: fc.constant(history),
    frames: fc.array(
      fc
        .record({
          log: fc.nat(history.length - 1),
          ends: fc.tuple(fc.nat(24), fc.nat(24)),
          whole: fc.boolean(),
        })
        .map(({ log: index, ends, whole }) => {
          const log = history[index] as OwnerLog
          const [a, b] = ends.map((end) => end % (log.writes.length + 1)) as [number, number]
          return frameBetween(history, log, whole ? 0 : Math.min(a, b), Math.max(a, b))
        }),
      { maxLength: 30 },
    ),
  }),
)

/** Entries of a replica in the form of `entriesAt`. */
export const withoutOwner = (entries: ReadonlyMap<number, Entry<number>>) =>
  new Map(
    [...entries].map(([ref, { version, topic, key, meta }]) => [ref, { version, ref, topic, key, meta }]),
  )
