import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { toError } from '../../src/base/errors.ts'
import { metadataFault } from '../../src/registry/definition/schema.ts'
import { resolveAccess } from '../../src/transports/libp2p/options.ts'

const foreign = (source: string) => runInNewContext(source) as never

test('an error of another realm is not wrapped', () => {
  const error: Error = foreign('new TypeError("no")')
  expect(toError(error)).toBe(error)
})

test('bytes of another realm are a secret', () => {
  const { secrets } = resolveAccess({ secret: foreign('new Uint8Array(32).fill(7)') })
  expect(secrets).toHaveLength(1)
})

test('an asynchronous schema of another realm does not accept everything', () => {
  const schema = foreign(`({ '~standard': { validate: async () => ({ issues: [] }) } })`)
  expect(metadataFault(schema, {})).toContain('asynchronous')
})
