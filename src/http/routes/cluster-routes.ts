import type { ExamineOptions } from '../../registry/operations/doctor/types.ts'
import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Routes } from './route.ts'

const optionsOf = (timeoutMs: string | undefined): ExamineOptions => ({
  timeoutMs: timeoutMs === undefined ? undefined : Number(timeoutMs),
})

/** The routes that ask all nodes. Requests at the same time share one run. */
export const clusterRoutes = (registry: Registry): Routes => ({
  '/v1/cluster': {
    GET: {
      access: 'read',
      queryParameters: ['timeoutMs'],
      handle: async ({ query }) => json(await registry.examine(optionsOf(query.get('timeoutMs')))),
    },
  },
  '/v1/pubsubs': {
    GET: {
      access: 'read',
      queryParameters: ['name', 'timeoutMs'],
      handle: async ({ query }) =>
        json({ pubsubs: await registry.pubsubs(query.get('name'), optionsOf(query.get('timeoutMs'))) }),
    },
  },
})
