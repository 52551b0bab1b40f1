import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Routes } from './route.ts'

/** The examination of the whole cluster. Requests at the same time share one. */
export const clusterRoutes = (registry: Registry): Routes => ({
  '/v1/cluster': {
    GET: {
      access: 'read',
      queryParameters: ['timeoutMs'],
      handle: async ({ query }) => {
        const text = query.get('timeoutMs')
        return json(await registry.examine({ timeoutMs: text === undefined ? undefined : Number(text) }))
      },
    },
  },
})
