import { describe, expect, test } from 'vitest'
import { bearer, codeIn, detailIn, withHandler } from '../handler-fixture.ts'
import type { Reply } from '../handler-fixture.ts'

const MAIL = JSON.stringify({ name: 'Mail', version: '1.0.0', leaseMs: 10_000 })

/** Sends a PUT with this body. Returns the response. */
async function put(body: string | Buffer, headers: object = {}, maxBodyBytes = 65_536): Promise<Reply> {
  let reply: Reply | undefined
  await withHandler(
    async ({ send }) => {
      reply = await send('PUT /v1/registrations/mail', { body, headers: { ...bearer('t'), ...headers } })
    },
    { token: 't', maxBodyBytes },
  )
  if (reply === undefined) throw new Error('no reply')
  return reply
}

describe('the content type', () => {
  test.each([
    'application/json',
    'Application/JSON',
    'application/json; charset=utf-8',
    'application/json;charset="UTF-8"',
    'application/json ; charset=utf8',
    'application/json; profile=x',
    'application/json; profile="x;charset=latin1"',
  ])('may be %s', async (type) => {
    expect((await put(MAIL, { 'content-type': type })).status).toBe(201)
  })

  test.each([
    ['', 'The content type is "": must be application/json'],
    ['text/plain', 'The content type is "text/plain": must be application/json'],
    ['application/jsonx', 'The content type is "application/jsonx": must be application/json'],
    ['application/x-www-form-urlencoded', /must be application\/json$/],
    ['application/json; charset=latin1', 'The charset is "latin1": must be utf-8'],
    ['application/json; charset=utf-16', 'The charset is "utf-16": must be utf-8'],
  ])('may not be %s', async (type, detail) => {
    const reply = await put(MAIL, { 'content-type': type })
    expect([reply.status, codeIn(reply)]).toEqual([415, 'ROLLCALL_HTTP_BODY'])
    expect(detailIn(reply)).toMatch(detail)
  })

  test('a compressed body is rejected', async () => {
    const reply = await put(MAIL, { 'content-encoding': 'gzip' })
    expect([reply.status, detailIn(reply)]).toEqual([415, 'The content encoding is "gzip": must be none'])
    expect((await put(MAIL, { 'content-encoding': 'identity' })).status).toBe(201)
  })
})

describe('the content', () => {
  test.each([
    ['[', 'ends too early'],
    ['{"a":1}x', 'fails at line 1, column 8'],
    ["{'a':1}", 'fails at line 1, column 2'],
    ['{"a":NaN}', 'fails at line 1, column 6'],
    ['{\n  "a": 1,\n}', 'fails at line 3, column 1'],
    ['{\r\n  "a": [1,]\r\n}', 'fails at line 2, column 11'],
    ['{"a":"\t"}', 'fails at line 1, column 7'],
    ['undefined', 'fails at line 1, column 1'],
  ])('%j is not valid JSON, and %s', async (body, fault) => {
    const reply = await put(body)
    expect([reply.status, codeIn(reply), detailIn(reply)]).toEqual([
      400,
      'ROLLCALL_HTTP_BODY',
      `The body must be valid JSON in UTF-8, but ${fault}`,
    ])
  })

  test('a long body is not searched for its fault', async () => {
    const reply = await put(`[${'1,'.repeat(5_000)}]`)
    expect([reply.status, detailIn(reply)]).toEqual([400, 'The body must be valid JSON in UTF-8'])
  })

  test.each(['[', '{"a":', '{"metadata":{"a":'])(
    'deeply nested %s is rejected and harmless',
    async (open) => {
      const depth = Math.floor(60_000 / (open.length + 1))
      const close = open.startsWith('[') ? ']' : open.includes('metadata') ? '}}' : '}'
      const broken = await put(open.repeat(depth))
      expect(broken.status).toBe(400)
      const whole = await put(`${open.repeat(depth / 2)}1${close.repeat(depth / 2)}`)
      expect(whole.status).toBe(400)
    },
  )

  test('deeply nested metadata exceeds a limit', async () => {
    const metadata = `${'['.repeat(100)}${']'.repeat(100)}`
    const reply = await put(MAIL.replace('}', `,"metadata":{"a":${metadata}}}`))
    expect([reply.status, codeIn(reply)]).toEqual([400, 'ROLLCALL_LIMIT_EXCEEDED'])
  })

  test('a body that is not UTF-8 is rejected', async () => {
    const reply = await put(Buffer.from(MAIL.replace('Mail', 'M\u00e9l'), 'latin1'))
    expect([reply.status, codeIn(reply)]).toEqual([400, 'ROLLCALL_HTTP_BODY'])
    expect((await put(MAIL.replace('Mail', 'M\u00e9l'))).json).toMatchObject({
      instance: { name: 'M\u00e9l' },
    })
  })

  test('a byte order mark is ignored', async () => {
    expect((await put(`\ufeff${MAIL}`)).status).toBe(201)
  })

  test('a body may have exactly maxBodyBytes', async () => {
    const bytes = Buffer.byteLength(MAIL)
    expect((await put(MAIL, {}, bytes)).status).toBe(201)
    const reply = await put(MAIL, {}, bytes - 1)
    expect([reply.status, codeIn(reply), detailIn(reply)]).toEqual([
      413,
      'ROLLCALL_HTTP_BODY',
      `The body is longer than ${bytes - 1} bytes (see the option maxBodyBytes)`,
    ])
  })
})
