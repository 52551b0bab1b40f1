import { Validator } from '@seriousme/openapi-schema-validator'
import { describe, expect, test, vi } from 'vitest'
import { RollcallError } from '../../../src/base/errors.ts'
import { OPENAPI } from '../../../src/http/openapi/openapi.ts'
import { nextUncaught } from '../../tracker/uncaught.ts'
import { bearer, codeIn, detailIn, withHandler } from '../handler-fixture.ts'
import type { Send } from '../handler-fixture.ts'
import { documentedResponses, seenResponses } from './contract.ts'

const MAIL = { name: 'Mail', version: '1.0.0', leaseMs: 10_000 }
const DISCOVERY = { resource_names: ['mail'] }
const metrics = {
  contentType: 'text/plain; version=0.0.4; charset=utf-8',
  metrics: () => Promise.resolve('up 1\n'),
}
const tokens = { token: 'write-me', readToken: 'read-me', adminToken: 'pull-me', metrics }
const writer = bearer('write-me')
const admin = bearer('pull-me')
const LEVER = { kind: 'shift', zone: 'a', percent: 5, reason: 'test', forMs: 1_000, scope: 'node' }
const headersOf = (line: string): typeof writer => (line.includes('/levers') ? admin : writer)

interface Operation {
  readonly line: string
  readonly takesBody: boolean
  /** Exempt from the checks of the host and the request rate. */
  readonly isUnconditional: boolean
}

/** All operations, with `mail` as path parameter. Streams use HEAD, because a GET would not end. */
const operations: readonly Operation[] = Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, { requestBody, responses }]) => {
    const isStream = responses['200']?.content?.['text/event-stream'] !== undefined
    const verb = isStream ? 'HEAD' : method.toUpperCase()
    return {
      line: `${verb} ${path.replace(/\{\w+\}/, 'mail')}`,
      takesBody: requestBody !== undefined,
      isUnconditional: responses['429'] === undefined,
    }
  }),
)

const checked = operations.filter(({ isUnconditional }) => !isUnconditional)
const withBody = operations.filter(({ takesBody }) => takesBody)

/** Sends one valid request for each operation, and expects this status. */
async function sendEach(
  send: Send,
  operations: readonly Operation[],
  status: number,
  host = 'localhost',
): Promise<void> {
  for (const { line, takesBody } of operations) {
    const body = !takesBody ? undefined : line.startsWith('PUT') ? MAIL : {}
    expect((await send(line, { headers: { ...headersOf(line), host }, body })).status, line).toBe(status)
  }
}

describe('every documented status occurs, with the documented body', () => {
  test('2xx, 404 and 409', async () => {
    await withHandler(async ({ send, registry, net }) => {
      for (const line of ['renew', 'drain'].map((verb) => `POST /v1/registrations/mail/${verb}`)) {
        expect((await send(line, { headers: writer })).status).toBe(404)
      }
      expect((await send('DELETE /v1/registrations/mail', { headers: writer })).status).toBe(404)
      expect((await send('GET /v1/registrations/mail', { headers: writer })).status).toBe(404)
      expect((await send('GET /v1/lookup/mail', { headers: writer })).status).toBe(404)
      registry.register({ name: 'mail', version: '1.0.0' })
      expect((await send('PUT /v1/registrations/mail', { headers: writer, body: MAIL })).status).toBe(201)
      for (const { line } of operations) {
        const body = line.startsWith('PUT') ? MAIL : line.includes('discovery') ? DISCOVERY : undefined
        if (!line.startsWith('DELETE') && line !== 'POST /v1/levers')
          expect((await net.settle(send(line, { headers: writer, body }))).status).toBeLessThan(300)
      }
      expect((await send('POST /v1/levers', { headers: admin, body: LEVER })).status).toBe(201)
      const release = `DELETE /v1/levers/${registry.levers.list()[0]?.id}`
      for (const status of [200, 404]) expect((await send(release, { headers: admin })).status).toBe(status)
      const other = { ...MAIL, version: '2.0.0' }
      expect((await send('PUT /v1/registrations/mail', { headers: writer, body: other })).status).toBe(409)
      expect((await send('DELETE /v1/registrations/mail', { headers: writer })).status).toBe(204)
    }, tokens)
  })

  test('304: the client has the content', async () => {
    await withHandler(async ({ send }) => {
      for (const { line, takesBody } of operations.filter((each) => /\/sd\/|discovery/.test(each.line))) {
        const body = takesBody ? DISCOVERY : undefined
        const headers = { 'if-none-match': (await send(line, { body })).headers['etag'] ?? '' }
        expect((await send(line, { body, headers })).status, line).toBe(304)
      }
    })
  })

  test('400: unknown parameter', async () => {
    await withHandler(async ({ send }) => {
      await sendEach(
        send,
        checked.map((operation) => ({ ...operation, line: `${operation.line}?nonsense=1` })),
        400,
      )
    }, tokens)
  })

  test('401: missing token', async () => {
    await withHandler(async ({ send }) => {
      for (const { line } of checked) {
        const isOpen = line === 'GET /openapi.json'
        expect((await send(line)).status, line).toBe(isOpen ? 200 : 401)
      }
    }, tokens)
  })

  test('403: unknown host', async () => {
    await withHandler(({ send }) => sendEach(send, checked, 403, 'website.example'), {
      ...tokens,
      hosts: ['elsewhere.example'],
    })
  })

  test('413 and 415: the body is too long, or has another type', async () => {
    await withHandler(
      async ({ send }) => {
        await sendEach(
          send,
          withBody.filter(({ line }) => line.startsWith('PUT')),
          413,
        )
        for (const { line } of withBody) {
          expect(
            (await send(line, { headers: headersOf(line), body: { state: 'ready' } })).status,
            line,
          ).toBe(413)
          const headers = { ...headersOf(line), 'content-type': 'text/plain' }
          expect((await send(line, { headers, body: '{}' })).status, line).toBe(415)
        }
      },
      { ...tokens, maxBodyBytes: 8 },
    )
  })

  test('429: too many requests', async () => {
    await withHandler(
      async ({ send }) => {
        await send('GET /v1/nodes', { headers: writer })
        await sendEach(send, checked, 429)
      },
      { ...tokens, requestsPerSecond: 0.001 },
    )
  })

  test('500: internal error', async () => {
    await withHandler(async ({ send, registry }) => {
      const closed = vi.spyOn(registry, 'closed', 'get')
      for (const operation of checked) {
        const fault = new Error('broken')
        closed.mockImplementation(() => {
          throw fault
        })
        const uncaught = nextUncaught()
        await sendEach(send, [operation], 500)
        expect(await uncaught).toBe(fault)
      }
      closed.mockRestore()
    }, tokens)
  })

  test('404 and 501: there are no metrics', async () => {
    await withHandler(async ({ send }) => {
      expect((await send('GET /metrics')).status).toBe(404)
    })
    const absent = () => Promise.reject(new RollcallError('ROLLCALL_METRICS_ABSENT'))
    await withHandler(
      async ({ send }) => {
        const reply = await send('GET /metrics')
        expect([reply.status, codeIn(reply)]).toEqual([501, 'ROLLCALL_METRICS_ABSENT'])
        expect(detailIn(reply)).toContain('prom-client')
      },
      { metrics: { ...metrics, metrics: absent } },
    )
  })

  test('503: the registry is closed', async () => {
    await withHandler(async ({ send, registry, net }) => {
      await net.settle(registry.close())
      await sendEach(send, operations, 503)
    }, tokens)
  })

  test('the tests above cover all documented responses', () => {
    expect([...seenResponses].sort()).toEqual(documentedResponses().sort())
  })
})

test('the server returns the document, which is valid OpenAPI 3.1', async () => {
  await withHandler(async ({ send }) => {
    const { text, json } = await send('GET /openapi.json')
    expect(json).toEqual(OPENAPI)
    const validator = new Validator()
    expect(await validator.validate(JSON.parse(text) as Record<string, unknown>)).toEqual({ valid: true })
    expect(validator.version).toBe('3.1')
    expect(validator.resolveRefs()).toBeDefined()
  })
})
