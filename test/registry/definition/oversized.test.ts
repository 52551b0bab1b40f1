import { createServer } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineService } from '../../../src/index.ts'
import { observer } from '../../cluster/scripted.ts'
import { LIMIT, OVERSIZED, readsUntilRefusal } from '../../support/oversized.ts'

const SERVICE = { name: 'Web', version: '1.0.0' }

async function setUp(options = {}) {
  const { registry } = await observer(options)
  onTestFinished(() => registry.close())
  const handle = registry.register(SERVICE)
  const writes = [
    (fields: object) => registry.register({ ...SERVICE, ...fields }),
    (fields: object) => handle.update(fields),
  ]
  return { registry, writes }
}

test.each(OVERSIZED)('register and update stop copying %s at the limit', async (_, make) => {
  const { registry, writes } = await setUp()
  const server = Object.defineProperty(createServer(), 'listening', { value: true })
  for (const write of [
    ...writes,
    (fields: object) => registry.register({ ...SERVICE, ...fields }, { server }),
  ])
    expect(readsUntilRefusal(make, (metadata) => write({ metadata }))).toBeLessThan(5_000)
})

test.each([
  ['functions', {}],
  ['capabilities', 'ready'],
])('register and update refuse too many %s before they read them', async (field, value) => {
  const { writes } = await setUp()
  const get = vi.fn(() => value)
  const table = {}
  for (let index = 0; index < 5_000; index++)
    Object.defineProperty(table, `f${index}/1`, { get, enumerable: true })
  for (const write of writes) expect(() => write({ [field]: table })).toThrow(LIMIT)
  expect(get).not.toHaveBeenCalled()
})

test.each([
  ['metadata', 'ROLLCALL_INVALID_META', 'an instance of'],
  ['functions', 'ROLLCALL_INVALID_ARGUMENT', 'an object: must be an object of name'],
  ['capabilities', 'ROLLCALL_INVALID_ARGUMENT', 'an object: must be an object of name'],
])('binary data as %s is refused as a whole', async (field, code, text) => {
  const { writes } = await setUp()
  const refusal: unknown = expect.objectContaining({ code, message: expect.stringContaining(text) as string })
  for (const write of [...writes, (fields: object) => defineService({ ...SERVICE, ...fields })])
    for (const bytes of [Buffer.alloc(100_000), new Float64Array(100_000)])
      expect(() => write({ [field]: bytes })).toThrow(refusal)
})

test('the limit is that of the node, which defineService does not know', async () => {
  const { writes } = await setUp({ maxMetaBytes: 20_000 })
  const [fits, oversized] = [19_000, 1e6].map((bytes) => ({ metadata: { a: 'x'.repeat(bytes) } }))
  expect(defineService({ ...SERVICE, ...oversized })).toMatchObject(oversized)
  for (const write of writes) {
    expect(() => write(fits)).not.toThrow()
    expect(() => write(oversized)).toThrow(/^cannot offer "Web": .* 20000 bytes/)
  }
})
