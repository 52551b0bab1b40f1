import { jsonResponse, pathParameter, problemResponse, readOperation, writeOperation } from './operations.ts'
import { listOf, object, ref, text } from './schemas.ts'
import type { OpenApi } from './types.ts'

/** The paths of the levers in the OpenAPI document. */
export const LEVER_PATHS: OpenApi['paths'] = {
  '/v1/levers': {
    get: readOperation('levers', 'Lists the levers in force on this node.', [], {
      '200': jsonResponse('Oldest first.', object({ levers: listOf(ref('Lever')) })),
    }),
    post: writeOperation(
      'pullLever',
      'Pulls a lever. Needs the token of the option adminToken.',
      [],
      { required: true, schema: 'LeverBody' },
      { '201': jsonResponse('The lever is in force.', ref('Lever')) },
    ),
  },
  '/v1/levers/{id}': {
    delete: writeOperation(
      'releaseLever',
      'Ends a lever before its time. Needs the token of the option adminToken.',
      [pathParameter('id', text, 'Id of a lever.')],
      undefined,
      {
        '200': jsonResponse('The lever has ended.', ref('Lever')),
        '404': problemResponse('No lever with this id is in force.'),
      },
    ),
  },
}
