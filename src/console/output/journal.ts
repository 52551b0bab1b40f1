import type { JournalRecord, PastLookup } from '../../registry/operations/journal/types.ts'
import { printable, printTable } from './table.ts'
import type { Columns } from './table.ts'
import { printExplanations } from './views.ts'

const RECORD: Columns<JournalRecord> = {
  time: ({ at }) => new Date(at).toISOString(),
  revision: ({ revision }) => String(revision),
  text: ({ text }) => text,
}

/** Formats records as a table. As in a log, each record stays on one line. */
export const printHistory = (records: readonly JournalRecord[]): string =>
  records.length === 0 ? '(no records)' : printTable(records, RECORD, Infinity)

/** Formats the answer, then the instances of the moment, then what happened before and since. */
export function printPastLookup(past: PastLookup, width: number): string {
  const { known, revision, degraded, explanations, before, changes, omitted, text } = past
  const details = known ? ` (revision ${revision}${degraded ? ', degraded' : ''})` : ''
  const since = known ? 'since' : 'since the journal begins'
  return [
    `${printable(text)}${details}.`,
    ...(explanations.length === 0 ? [] : [printExplanations(explanations, width)]),
    ...(before.length === 0 ? [] : [`Before:\n${printHistory(before)}`]),
    changes.length === 0 ? `Nothing has changed ${since}.` : `Changes ${since}:\n${printHistory(changes)}`,
    ...(omitted === 0 ? [] : [`Later changes that are not shown: ${omitted}.`]),
  ].join('\n\n')
}
