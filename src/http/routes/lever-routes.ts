import type { LeverSpec } from '../../registry/api/levers.ts'
import type { Registry } from '../../registry/registry.ts'
import { json } from '../responses/response.ts'
import type { Routes } from './route.ts'

/** Everybody who may read sees the levers. Only the holder of `adminToken` changes them. */
export const leverRoutes = ({ levers }: Registry): Routes => ({
  '/v1/levers': {
    GET: { access: 'read', handle: () => json({ levers: levers.list() }) },
    // The registry checks the body.
    POST: {
      access: 'admin',
      handle: async ({ body }) => json(levers.pull((await body()) as LeverSpec), 201),
    },
  },
  '/v1/levers/:id': {
    DELETE: { access: 'admin', handle: ({ parameter }) => json(levers.release(parameter)) },
  },
})
