import { flag, listOf, object, oneOf, text, type Schema } from '../../base/json-schema.ts'
import { SHAPES } from './generated/schemas.ts'

const ms: Schema = { type: 'number', minimum: 0 }
const state = oneOf('starting', 'ready', 'unready', 'draining')
const mapOf = (values: Schema): Schema => ({ type: 'object', additionalProperties: values })

/** The body of a request has no further fields. */
const body = (properties: Readonly<Record<string, Schema>>, ...required: string[]): Schema => ({
  ...object(properties, required),
  additionalProperties: false,
})

const without = (properties: Readonly<Record<string, Schema>>, ...fields: string[]): Record<string, Schema> =>
  Object.fromEntries(Object.entries(properties).filter(([field]) => !fields.includes(field)))

const instance = SHAPES.Instance.properties
const problem = { type: { const: 'about:blank' }, title: text, status: { type: 'integer' }, detail: text }

/** The schemas of the document that are no type of a response. */
export const BODIES: Readonly<Record<string, Schema>> = {
  LeverBody: body(
    without(SHAPES.Lever.properties, 'id', 'by', 'at', 'leftMs', 'until'),
    'kind',
    'reason',
    'forMs',
  ),
  RegistrationBody: body(
    {
      ...without(instance, 'id', 'node', 'nodeName', 'registeredAt', 'levers'),
      name: { ...text, minLength: 1, description: 'At most 256 bytes, without control characters.' },
      functions: mapOf({ ...instance.functions.additionalProperties, required: [] }),
      state,
      leaseMs: { type: 'number', minimum: 1_000, maximum: 86_400_000 },
    },
    'name',
    'version',
    'leaseMs',
  ),
  RenewalBody: body({ state, reason: text }),
  DrainBody: body({ settleMs: ms, graceMs: ms }),
  DiscoveryRequest: {
    ...body({
      resource_names: {
        ...listOf(text),
        description: 'Names of services. Each may have a query, as in Billing?version=2.0.0.',
      },
      version_info: { ...text, description: 'The version of the last response.' },
    }),
    additionalProperties: true,
  },
  TargetGroup: object({ targets: listOf(text), labels: mapOf(text) }),
  Problem: object({ ...problem, code: { ...text, pattern: '^ROLLCALL_' } }),
  Miss: object({
    ...problem,
    code: oneOf('noservice', 'noversion', 'nofunction', 'noinstance'),
    degraded: flag,
  }),
}
