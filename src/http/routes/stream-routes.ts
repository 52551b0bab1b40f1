import { argumentError } from '../../base/validation.ts'
import { FILTERS, STALE } from '../../questions/parameters.ts'
import { readOptions } from '../requests/query-string.ts'
import type { Streams } from '../streams/streams.ts'
import type { Handlers } from './route.ts'

/** Watches and events as server-sent events. */
export const streamHandlers = (streams: Streams): Handlers => ({
  watch: ({ parameter, query, request, response }) => {
    const options = readOptions(query, { ...FILTERS, ...STALE }) ?? {}
    streams.watch(request, response, parameter, query.get('version'), options)
    return undefined
  },
  events: ({ query, request, response }) => {
    const status = query.get('status') ?? 'false'
    if (status !== 'true' && status !== 'false')
      throw argumentError('The parameter status', status, 'must be true or false')
    streams.events(request, response, status === 'true')
    return undefined
  },
})
