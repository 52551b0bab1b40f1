import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { formFaultOf } from '../../src/page/data/lever-form.ts'
import { LEVER_KINDS, specOf } from '../../src/page/data/lever-kinds.ts'
import { readSpec } from '../../src/registry/operations/levers/spec.ts'

test('the form accepts the same targets, numbers and probes as a node', async () => {
  const orEmpty = (...values: string[]): fc.Arbitrary<string> => fc.constantFrom('', ...values)
  const form = fc.record({
    kind: fc.constantFrom(...LEVER_KINDS.keys()),
    service: orEmpty(' ', 'Mail', 'Search'),
    version: orEmpty('1.0.0'),
    zone: orEmpty('eu'),
    node: orEmpty('hub'),
    instance: orEmpty('n/1/1'),
    address: orEmpty('a:1'),
    probe: orEmpty('startup', 'liveness', 'readiness', 'capabilities.db', 'capabilities.', 'ready'),
    percent: orEmpty('0', '.5', '100', '100.1', '-1', 'x'),
    maxShare: orEmpty('0', '100', '100.1'),
    windowMs: orEmpty('0.9', '1', '86400', '86400.1'),
  })
  await fc.assert(
    fc.property(form, (values) => {
      const terms = { reason: 'so', scope: 'node' }
      const spec = readSpec({ ...specOf(values.kind, values), ...terms, forMs: 300_000 })
      expect(formFaultOf({ ...values, ...terms, minutes: '5' }) === undefined).toBe(typeof spec !== 'string')
    }),
    { numRuns: 3_000 },
  )
})
