import { type } from 'arktype'
import * as valibot from 'valibot'
import { describe, expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineService, type JsonObject, type MetadataSchema, type Registry } from '../../../src/index.ts'
import { observer } from '../../cluster/scripted.ts'

const billing = defineService({
  name: 'Billing',
  version: '2.0.0',
  functions: { 'charge/1': {} },
  schema: z.object({ region: z.enum(['eu', 'us']), limits: z.object({ max: z.number() }).optional() }),
})

/** A registry with one instance for each metadata. Its address is `h:1`, `h:2`, … */
async function registryWith(...all: readonly JsonObject[]) {
  const { registry, clock } = await observer()
  onTestFinished(() => registry.close())
  for (const [at, metadata] of all.entries())
    registry.register({ name: 'Billing', version: '2.0.0', address: `h:${at + 1}`, metadata })
  return { registry, clock }
}

const addressesOf = (instances: readonly { readonly address: string | undefined }[]) =>
  instances.map(({ address }) => address)

describe('a definition in place of a name', () => {
  test('gives its types to lookups', async () => {
    const { registry } = await registryWith({ region: 'eu' })
    const found = registry.lookup(billing, '~> 2.0', { metadata: { region: ['eu'] } })
    if (!found.ok) throw new Error(found.error)
    expectTypeOf(found.service.metadata.region).toEqualTypeOf<'eu' | 'us'>()
    expectTypeOf(registry.select(billing).acquire().service?.metadata.limits?.max).toEqualTypeOf<
      number | undefined
    >()
    expectTypeOf((await registry.waitFor(billing)).metadata.region).toEqualTypeOf<'eu' | 'us'>()
    registry
      .watch(billing)
      .subscribe(({ instances }) => expectTypeOf(instances[0]!.metadata.region).toEqualTypeOf<'eu' | 'us'>())
    expectTypeOf(registry.lookupAll('Billing')[0]!.metadata).toEqualTypeOf<JsonObject>()
    // @ts-expect-error The service has no such function.
    expect(registry.lookup(billing, undefined, { function: 'refund/1' }).ok).toBe(false)
    // @ts-expect-error The service has no such region.
    expect(registry.lookup(billing, undefined, { metadata: { region: 'asia' } }).ok).toBe(false)
    expect(found.service.metadata.region).toBe('eu')
  })

  test('hides instances that do not fit its schema, while the name still finds them', async () => {
    const { registry, clock } = await registryWith(
      { region: 'mars' },
      { region: 'eu', limits: { max: 'x' } },
      { region: 'us' },
    )
    const seen: unknown[] = []
    for (const service of ['Billing', billing])
      registry.watch(service).subscribe(({ instances }) => seen.push(instances.length))
    await clock.advance(1)
    expect(seen).toEqual([3, 1])
    // In turn, so that a cached lookup of one cannot answer the other.
    for (let round = 0; round < 4; round++) {
      expect(registry.lookupAll('Billing')).toHaveLength(3)
      expect(registry.lookup(billing)).toMatchObject({ service: { address: 'h:3' } })
    }
    expect(
      registry.explain(billing).map(({ reason, text }) => [reason, text.split('schema: ')[1]?.split(':')[0]]),
    ).toEqual([
      ['schema', 'region'],
      ['schema', 'limits.max'],
      ['returned', undefined],
    ])
  })

  test.each([
    ['valibot', valibot.object({ region: valibot.picklist(['eu', 'us']) })],
    ['arktype', type({ region: "'eu' | 'us'" })],
  ])('takes a schema of %s', async (_, schema) => {
    const { registry } = await registryWith({ region: 'mars' }, { region: 'us' })
    const service = defineService({ name: 'Billing', version: '2.0.0', schema })
    expectTypeOf(registry.lookupAll(service)[0]?.metadata.region).toEqualTypeOf<'eu' | 'us' | undefined>()
    expect(addressesOf(registry.lookupAll(service))).toEqual(['h:2'])
    expect(registry.explain(service)[0]?.text).toContain('schema: region: ')
  })

  test('register and update refuse metadata that does not fit, and the schema is not published', async () => {
    const { registry } = await registryWith()
    const refusal = expect.objectContaining({
      code: 'ROLLCALL_INVALID_META',
      message: expect.stringContaining('region') as string,
    }) as Error
    expect(() => registry.register(billing)).toThrow(refusal)
    const handle = registry.register({ ...billing, metadata: { region: 'eu' } })
    expect(() => handle.update({ metadata: { region: 7 } })).toThrow(refusal)
    expect(registry.services().map(({ metadata }) => metadata)).toEqual([{ region: 'eu' }])
    expect(registry.tracker.list('$service')[0]?.meta).not.toHaveProperty('schema')
  })

  test.each<[string, MetadataSchema<JsonObject>['~standard']['validate']]>([
    ['the schema is asynchronous', () => Promise.reject(new Error('late'))],
    [
      'the schema threw: broken',
      () => {
        throw new Error('broken')
      },
    ],
    ['it is not valid', () => ({ issues: [] })],
  ])('a lookup misses, and explain says: %s', async (text, validate) => {
    const { registry } = await registryWith({})
    const odd = defineService({ name: 'Billing', version: '2.0.0', schema: { '~standard': { validate } } })
    expect(registry.lookup(odd)).toMatchObject({ error: 'noinstance' })
    expect(registry.explain(odd)[0]?.text).toContain(text)
  })

  test('refuses what is no schema', () => {
    expect(() => defineService({ name: 'a', version: '1.0.0', schema: {} as never })).toThrow(
      'must be a Standard Schema',
    )
  })
})

describe('a plain object in place of a definition', () => {
  test('works in every method that takes a definition', async () => {
    const { registry } = await registryWith({ region: 'eu' })
    const plain = { name: 'Billing', version: '2.0.0' }
    const found = [
      registry.acquire(plain).service,
      registry.lookupAll(plain)[0],
      await registry.waitFor(plain),
      (await registry.watch(plain)[Symbol.asyncIterator]().next()).value?.instances[0],
      registry.explain(plain)[0]?.instance,
      registry.why(plain).explanations[0]?.instance,
    ]
    expect(found.map((instance) => instance?.address)).toEqual(found.map(() => 'h:1'))
    for (const result of [
      registry.lookup(plain),
      registry.select(plain).next(),
      registry.lookup({ ...billing }),
    ])
      expect(result).toMatchObject({ service: { address: 'h:1' } })
    expect(registry.owns(plain, undefined, { key: 'k' })).toBe(true)
  })

  test('is read again when the program changes it', async () => {
    const { registry } = await registryWith({ region: 'asia' })
    const plain = { name: 'Billing', version: '2.0.0', schema: undefined }
    expect(registry.lookup(plain).ok).toBe(true)
    expect(registry.lookup(Object.assign(plain, { schema: billing.schema }))).toMatchObject({
      error: 'noinstance',
    })
    expect(registry.lookup(Object.assign(plain, { version: '3.0.0' }))).toMatchObject({ error: 'noversion' })
    expect(registry.lookup(Object.assign(plain, { name: 'Other' }))).toMatchObject({ error: 'noservice' })
  })

  test('is checked, also after an equal lookup has succeeded', async () => {
    const { registry } = await registryWith({})
    const service = await registry.waitFor('Billing')
    // @ts-expect-error The version is missing.
    expect(() => registry.lookup({ name: 'Billing' })).toThrow(
      'version of the service "Billing" is undefined',
    )
    // @ts-expect-error An instance is no description.
    expect(() => registry.lookup(service)).toThrow('The service has an unknown field "id"')
  })
})

describe('the filter metadata', () => {
  const all = [
    { region: 'eu', tier: 1 },
    { region: 'us', tier: '1' },
    { region: 'ap', beta: true },
    { region: null },
    { region: ['eu'] },
  ]
  const find = (registry: Registry, metadata: unknown) =>
    addressesOf(registry.lookupAll('Billing', undefined, { metadata: metadata as never }))

  test('compares values and lists, also when the lookups are cached', async () => {
    const { registry } = await registryWith(...all)
    for (let round = 0; round < 2; round++) {
      expect(find(registry, { region: 'eu' })).toEqual(['h:1'])
      expect(find(registry, { region: ['eu', 'us'] })).toEqual(['h:1', 'h:2'])
      expect(find(registry, { tier: 1 })).toEqual(['h:1'])
      expect(find(registry, { tier: '1' })).toEqual(['h:2'])
      expect(find(registry, { beta: 1 })).toEqual([])
      expect(find(registry, { region: ['us', 'ap'], beta: true })).toEqual(['h:3'])
      expect(find(registry, { region: null })).toEqual(['h:4'])
      expect(find(registry, { region: [] })).toEqual([])
      expect(find(registry, {})).toHaveLength(5)
    }
  })

  test('a selector keeps the filter that it was given, and watches with different filters differ', async () => {
    const { registry, clock } = await registryWith(...all)
    const region = ['us']
    const selector = registry.select('Billing', undefined, { metadata: { region } })
    region[0] = 'eu'
    expect(selector.next()).toMatchObject({ service: { address: 'h:2' } })
    const seen: unknown[] = []
    for (const each of ['eu', 'us'])
      registry
        .watch('Billing', undefined, { metadata: { region: each } })
        .subscribe(({ instances }) => seen.push(...addressesOf(instances)))
    await clock.advance(1)
    expect(seen).toEqual(['h:1', 'h:2'])
    expect(registry.explain('Billing', undefined, { metadata: { region: 'us' } })[0]?.text).toContain(
      'another region',
    )
  })

  test.each([
    ['eu'],
    [null],
    [{ region: undefined }],
    [{ region: NaN }],
    [{ region: { a: 1 } }],
    [{ region: [['eu']] }],
  ])('refuses %j', async (filter) => {
    const { registry } = await registryWith(...all)
    for (const valid of [{}, { region: null }, { region: [] }]) find(registry, valid)
    expect(() => find(registry, filter)).toThrow(/^The option metadata is /)
  })
})
