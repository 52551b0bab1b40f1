import { FILTER_FIELDS } from '../../registry/lookup/query.ts'
import type { FilterOptions, StaleOptions } from '../../registry/lookup/types.ts'
import { argumentError } from '../../tracker/validation.ts'
import { COMMON_HEADERS } from '../responses/response.ts'
import { readOptions } from '../requests/query-string.ts'
import type { RouteRequest, Routes } from './route.ts'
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
        return open(streams, { request, response }, () =>
          streams.watch(request, response, parameter, query.get('version'), options ?? {}),
        )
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
        return open(streams, { request, response }, () =>
          streams.events(request, response, status === 'true'),
        )
      },
    },
  },
})

function open(
  streams: Streams,
  { request, response }: Pick<RouteRequest, 'request' | 'response'>,
  start: () => void,
): Promise<undefined> | undefined {
  const begin = (): undefined => {
    // The stream writes the head of the response, and replaces some of these headers by its own.
    for (const [name, value] of Object.entries(COMMON_HEADERS)) response.setHeader(name, value)
    start()
  }
  const room = streams.makeRoom(request)
  if (room !== undefined) return room.then(begin)
  begin()
  return undefined
}
