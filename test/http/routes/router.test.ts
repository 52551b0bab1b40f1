import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { readOptions, readQueryString } from '../../../src/http/requests/query-string.ts'
import { decodeParameter, Router } from '../../../src/http/routes/router.ts'
import { FILTERS, LOOKUP, STALE } from '../../../src/questions/parameters.ts'
import { codeOf } from '../../wire/codes.ts'
import { effort } from '../../support/effort.ts'

/** Any text that UTF-8 can represent. */
const text = fc.string({ unit: 'binary' })

describe('Router', () => {
  const router = new Router({
    '/': 'root',
    '/v1/services': 'services',
    '/v1/services/:name': 'service',
    '/v1/services/:name/renew': 'renew',
  })

  test('returns any name unchanged', async () => {
    await fc.assert(
      fc.property(text, (name) => {
        fc.pre(name !== '')
        for (const [path, target] of [
          [`/v1/services/${encodeURIComponent(name)}`, 'service'],
          [`/v1/services/${encodeURIComponent(name)}/renew`, 'renew'],
        ] as const) {
          const match = router.find(path)
          expect(match?.target).toBe(target)
          expect(decodeParameter(match?.parameter ?? '')).toBe(name)
        }
      }),
    )
  })

  test('matches a path only when its form is known', async () => {
    const forms: readonly (readonly [RegExp, string])[] = [
      [/^\/$/, 'root'],
      [/^\/v1\/services$/, 'services'],
      [/^\/v1\/services\/[^/]+$/, 'service'],
      [/^\/v1\/services\/[^/]+\/renew$/, 'renew'],
    ]
    const segment = fc.oneof(fc.constantFrom('', 'v1', 'services', 'renew', '__proto__'), text)
    await fc.assert(
      fc.property(fc.array(segment, { maxLength: 4 }), (segments) => {
        const path = ['', ...segments].join('/')
        expect(router.find(path)?.target).toBe(forms.find(([form]) => form.test(path))?.[1])
      }),
      { numRuns: effort(1_000, 200) },
    )
  })
})

describe('query strings', () => {
  const names = ['version', 'node', '__proto__', 'a b&=ü']

  test('reads what a browser writes', async () => {
    await fc.assert(
      fc.property(fc.dictionary(fc.constantFrom(...names), text), (given) => {
        const written = new URLSearchParams(Object.entries(given)).toString()
        expect([...readQueryString(written, names)]).toEqual(Object.entries(given))
      }),
    )
  })

  test('reads any text as a browser does, or rejects it', async () => {
    await fc.assert(
      fc.property(fc.oneof(text, fc.stringMatching(/^[a-c=&+%0-9A-F]*$/)), (search) => {
        const read = (): unknown => Object.fromEntries(readQueryString(search, ['a', 'b', 'c']))
        const code = codeOf(read)
        if (code !== 'nothing') expect(code).toBe('ROLLCALL_INVALID_ARGUMENT')
        else expect(read()).toEqual(Object.fromEntries(new URLSearchParams(search)))
      }),
    )
  })

  test('readOptions returns the given options, or undefined when there are none', () => {
    const query = readQueryString('node=a&maxStaleMs=1.5&minZoneInstances=-2', [
      'node',
      'maxStaleMs',
      'minZoneInstances',
    ])
    expect(readOptions(query, { ...FILTERS, ...STALE })).toEqual({ node: 'a', maxStaleMs: 1.5 })
    expect(readOptions(query, LOOKUP)).toMatchObject({ minZoneInstances: -2 })
    expect(readOptions(query, { zone: {} })).toBeUndefined()
  })
})
