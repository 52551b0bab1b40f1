import { JOURNAL_KINDS } from '../../registry/operations/journal/types.ts'
import { jsonResponse, queryParameter, readOperation } from './operations.ts'
import { flag, listOf, object, oneOf, ref, text } from './schemas.ts'
import type { OpenApi, Parameter, Schema } from './types.ts'

const count: Schema = { type: 'integer', minimum: 0 }
const time: Schema = { type: 'number', minimum: 0, description: 'Milliseconds since 1970.' }

const records = listOf(
  object(
    {
      at: time,
      revision: count,
      incarnation: count,
      kind: oneOf(...JOURNAL_KINDS),
      service: text,
      instance: text,
      version: text,
      pubsub: text,
      count,
      node: text,
      nodeName: text,
      from: text,
      to: text,
      reason: text,
      silentMs: count,
      text,
    },
    ['service', 'instance', 'version', 'pubsub', 'count', 'from', 'to', 'reason', 'silentMs'],
  ),
)

const pastLookup = object({
  service: text,
  at: time,
  known: flag,
  knownSince: time,
  revision: count,
  degraded: flag,
  explanations: listOf(ref('Explanation')),
  before: records,
  changes: records,
  omitted: count,
  text,
})

/** The paths that read the journal. `lookup`: the parameters of a lookup. */
export const journalPaths = (lookup: readonly Parameter[]): OpenApi['paths'] => ({
  '/v1/why/{name}': {
    get: readOperation(
      'why',
      'Explains what a lookup returned at a past moment, and what has changed since.',
      [
        ...lookup,
        queryParameter('at', 'The moment, in ms since 1970, on the clock of the node. Default: now.', time),
      ],
      {
        '200': jsonResponse('If the journal does not reach back to the moment, known is false.', pastLookup),
      },
    ),
  },
  '/v1/history': {
    get: readOperation(
      'history',
      'Lists the last changes of instances, and the last verdicts about nodes.',
      [
        queryParameter('service', 'Returns only records about instances of this service.'),
        queryParameter('since', 'Returns only records of this moment or later, in ms since 1970.', time),
        queryParameter(
          'limit',
          'Returns only so many of the newest records, at most 10,000. Default: 1,000.',
          {
            type: 'integer',
            minimum: 1,
          },
        ),
      ],
      { '200': jsonResponse('Oldest first.', object({ records })) },
    ),
  },
  '/v1/unavailable': {
    get: readOperation('unavailable', 'Lists the services without a ready instance.', [], {
      '200': jsonResponse(
        'The longest outage comes first.',
        object({ services: listOf(object({ name: text, forMs: count, instances: count })) }),
      ),
    }),
  },
})
