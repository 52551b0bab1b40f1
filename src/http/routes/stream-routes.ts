import { FILTER_FIELDS } from '../../registry/lookup/query.ts'
import type { FilterOptions, StaleOptions } from '../../registry/api/lookups.ts'
import { argumentError } from '../../base/validation.ts'
import { readOptions } from '../requests/query-string.ts'
import type { Routes } from './route.ts'
import type { Streams } from '../streams/streams.ts'

const OPTIONS = [...FILTER_FIELDS, 'stale', 'maxStaleMs'] as const

/** Watches and events as server-sent events. */
export const streamRoutes = (streams: Streams): Routes => ({
  '/v1/watch/:name': {
    GET: {
      access: 'read',
      queryParameters: ['version', ...OPTIONS, 'lastEventId'],
      handle: ({ parameter, query, request, response }) => {
        const options = readOptions(query, OPTIONS) as (FilterOptions & StaleOptions) | undefined
        streams.watch(request, response, parameter, query.get('version'), options ?? {})
        return undefined
      },
    },
  },
  '/v1/events': {
    GET: {
      access: 'read',
      queryParameters: ['status', 'lastEventId'],
      handle: ({ query, request, response }) => {
        const status = query.get('status') ?? 'false'
        if (status !== 'true' && status !== 'false') {
          throw argumentError('The parameter status', status, 'must be true or false')
        }
        streams.events(request, response, status === 'true')
        return undefined
      },
    },
  },
})
