import { readTable } from '../../../base/option-table.ts'
import { argumentError, checkOptions } from '../../../base/validation.ts'
import { explainService } from '../../lookup/explain.ts'
import { LOOKUP_FIELDS, readQuery, type Query, type QueryContext } from '../../lookup/query.ts'
import type { Explanation } from '../../api/lookups.ts'
import type { ServiceRef } from '../../api/types.ts'
import { inOrder, lastRecords, momentFault, recordsOf, type Selection } from './history.ts'
import type { Journal } from './journal.ts'
import { pastService, type Moment, type Present } from './past-service.ts'
import type { PastLookup, WhyOptions } from './types.ts'

const WHY_FIELDS = [...LOOKUP_FIELDS, 'at']
const MAX_BEFORE = 10
const MAX_CHANGES = 1_000
const WITHOUT_HOLDS =
  'This follows the hash: if the key was held, it went to its holder, which the journal does not record'

/** See `Registry.why`. */
export function explainPast(
  present: Present & { readonly queries: QueryContext; readonly journal: Journal },
  service: ServiceRef,
  requirement: string | undefined,
  options: WhyOptions = {},
): PastLookup {
  checkOptions(options, WHY_FIELDS)
  const now = present.clock.wallNow()
  const { at = now, ...lookup } = options
  readTable({ at: [momentFault] }, { at })
  if (at > now)
    throw argumentError('The option at', at, `must not be in the future: it is ${timeOf(now)} on this node`)
  const query = readQuery(present.queries, service, requirement, lookup)
  const { journal } = present
  const { horizon } = journal
  const moment = divide(journal, at)
  const { index, calls, hidden: down } = pastService(query.name, present, moment)
  const known = at >= horizon.at
  const { visible, hidden } = explainService(query, index, calls, down.values())
  const explanations = known ? [...visible, ...hidden] : []
  const selection: Selection = {
    service: query.name,
    hasNode: (node) => index.nodes.names.has(node),
    hasGeneral: true,
  }
  const later = moment.later.flatMap((item) => recordsOf(item, selection))
  return Object.freeze({
    service: query.name,
    at,
    known,
    knownSince: horizon.at,
    revision: known ? Math.max(horizon.revision, moment.past.at(-1)?.revision ?? 0) : 0,
    degraded: known && index.nodes.isDegraded,
    explanations: Object.freeze(explanations.map((explanation) => Object.freeze(explanation))),
    before: lastRecords(moment.past, selection, MAX_BEFORE),
    changes: Object.freeze(later.slice(0, MAX_CHANGES).map((make) => make())),
    omitted: Math.max(0, later.length - MAX_CHANGES),
    text: known
      ? summarize(query, at, explanations)
      : `What lookups returned at ${timeOf(at)} is not known: the journal of this node begins at ${timeOf(horizon.at)}`,
  })
}

/** If the wall clock was set back and showed this time twice, the later moment counts. */
function divide(journal: Journal, at: number): Moment {
  const items = inOrder(journal.steps(), journal.notes())
  const end = items.findLastIndex((item) => item.at <= at) + 1
  return { at, past: items.slice(0, end), later: items.slice(end) }
}

function summarize(
  { name, text, key, isAgreed }: Query,
  at: number,
  explanations: readonly Explanation[],
): string {
  const start = `At ${timeOf(at)}, lookups of ${name}${text === undefined ? '' : ` ${text}`} returned`
  const { length } = explanations
  if (length === 0) return `${start} nothing: this node saw no instance`
  const returned = explanations.filter((explanation) => explanation.returned).length
  const count = `${start} ${returned} of ${length} instance${length === 1 ? '' : 's'}`
  return isAgreed && key !== undefined ? `${count}. ${WITHOUT_HOLDS}` : count
}

const timeOf = (ms: number): string => new Date(ms).toISOString()
