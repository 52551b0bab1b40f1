import { once } from 'node:events'
import inject from 'light-my-request'
import { describe, expect, test, vi } from 'vitest'
import { httpHandler } from '../../src/http/index.ts'
import type { HttpHandler, HttpOptions } from '../../src/http/index.ts'
import type { Registry } from '../../src/registry/registry.ts'
import { nextUncaught } from '../tracker/uncaught.ts'
import { bearer, codeIn, withHandler } from './handler-fixture.ts'

describe('paths and methods', () => {
  test.each([
    '/',
    '/v1',
    '/v1/service',
    '/v1/services/',
    '/v1/services/a/b',
    '/V1/nodes',
    '/v1/nodes/',
    '//v1/nodes',
    '/v1/%6eodes',
    '*',
  ])('%s is an unknown path', async (path) => {
    await withHandler(
      async ({ send }) => {
        const reply = await send(`GET ${path}`)
        expect([reply.status, codeIn(reply)]).toEqual([404, 'ROLLCALL_HTTP_NOT_FOUND'])
      },
      { page: false },
    )
  })

  test.each([
    ['POST', '/v1/services', 'GET, HEAD'],
    ['OPTIONS', '/v1/lookup/S', 'GET, HEAD'],
    ['TRACE', '/v1/nodes', 'GET, HEAD'],
    ['PATCH', '/v1/registrations/a', 'GET, HEAD, PUT, DELETE'],
    ['GET', '/v1/registrations/a/renew', 'POST'],
    ['HEAD', '/v1/registrations/a/drain', 'POST'],
    ['DELETE', '/healthz', 'GET, HEAD'],
  ])('%s %s is not allowed', async (method, path, allow) => {
    await withHandler(async ({ send }) => {
      const reply = await send(`${method} ${path}`)
      expect([reply.status, reply.headers['allow']]).toEqual([405, allow])
      if (method !== 'HEAD') expect(codeIn(reply)).toBe('ROLLCALL_HTTP_METHOD')
    })
  })

  test('HEAD returns the headers of GET, without a body', async () => {
    await withHandler(async ({ send }) => {
      const [got, head] = [await send('GET /v1/services'), await send('HEAD /v1/services')]
      expect(head.text).toBe('')
      expect(head.headers['content-length']).toBe(got.headers['content-length'])
      expect((await send('HEAD /v1/lookup/Nobody')).status).toBe(404)
    })
  })

  test('an absolute URL, as a proxy sends it, works', async () => {
    await withHandler(async ({ send }) => {
      expect((await send('GET http://localhost/v1/nodes')).status).toBe(200)
    })
  })
})

describe('as a middleware', () => {
  /** Whether the handler calls `next`. */
  const callsNext = async (handler: HttpHandler, url: string): Promise<boolean> => {
    const { headers } = await inject((request, response) => {
      handler(request, response, () => response.setHeader('next', 'called').end())
    }, url)
    return headers['next'] === 'called'
  }

  test('calls next for unknown paths only', async () => {
    await withHandler(async ({ handler }) => {
      expect(await callsNext(handler, '/elsewhere')).toBe(true)
      expect(await callsNext(handler, '/v1/nodes')).toBe(false)
      expect(await callsNext(handler, '/v1/lookup/Nobody')).toBe(false)
    })
  })

  test('does not catch errors of the next middleware', async () => {
    await withHandler(async ({ handler }) => {
      const fault = new Error('from the next middleware')
      let seen: unknown
      await inject((request, response) => {
        try {
          handler(request, response, () => {
            throw fault
          })
        } catch (error) {
          seen = error
          response.end()
        }
      }, '/elsewhere')
      expect(seen).toBe(fault)
    })
  })

  test('does not check the host or the rate of requests that it passes to next', async () => {
    await withHandler(
      async ({ handler, send }) => {
        for (let n = 0; n < 10; n++) await callsNext(handler, '/elsewhere')
        expect((await send('GET /v1/nodes')).status).toBe(200)
      },
      { requestsPerSecond: 1, hosts: ['localhost'] },
    )
  })
})

describe('the option hosts', () => {
  const hosts = ['localhost', 'Registry.example', '[::1]']
  test.each([
    ['localhost', 200],
    ['localhost:7780', 200],
    ['LOCALHOST', 200],
    ['registry.EXAMPLE:80', 200],
    ['[::1]:7780', 200],
    ['evil.example', 403],
    ['localhost.evil.example', 403],
    ['evil.example:localhost', 403],
  ])('a request to the host %s gets status %d', async (host, status) => {
    await withHandler(
      async ({ send }) => {
        const reply = await send('GET /v1/services', { headers: { host } })
        expect(reply.status).toBe(status)
        if (status === 403) expect(codeIn(reply)).toBe('ROLLCALL_HTTP_FORBIDDEN')
      },
      { hosts },
    )
  })

  test('an unknown host may only read the health checks', async () => {
    await withHandler(
      async ({ send }) => {
        const headers = { host: 'evil.example' }
        expect(
          (await send('DELETE /v1/registrations/a', { headers: { ...headers, ...bearer('t') } })).status,
        ).toBe(403)
        expect((await send('GET /openapi.json', { headers })).status).toBe(403)
        expect((await send('GET /nowhere', { headers })).status).toBe(403)
        expect((await send('GET /v1/lookup/%', { headers })).status).toBe(403)
        expect((await send('GET /healthz', { headers })).status).toBe(200)
        expect((await send('GET /readyz', { headers })).status).toBe(200)
      },
      { hosts, token: 't' },
    )
  })
})

describe('close', () => {
  test('after the registry has closed, only the health checks respond', async () => {
    await withHandler(async ({ send, registry, net }) => {
      const closing = registry.close()
      for (const path of ['/v1/services', '/v1/registrations', '/openapi.json']) {
        const reply = await send(`GET ${path}`)
        expect([reply.status, codeIn(reply)]).toEqual([503, 'ROLLCALL_CLOSED'])
      }
      expect(await send('GET /healthz')).toMatchObject({ status: 503, json: { status: 'closed' } })
      expect(await send('GET /readyz')).toMatchObject({
        status: 503,
        json: { status: 'unready', why: 'closed' },
      })
      await net.settle(closing)
    })
  })

  test('closing the handler disables it, but keeps the registry open', async () => {
    await withHandler(async ({ send, handler }) => {
      handler[Symbol.dispose]()
      expect(codeIn(await send('GET /v1/services'))).toBe('ROLLCALL_CLOSED')
      handler.close()
      expect((await send('GET /healthz')).status).toBe(200)
    })
  })

  test('removes all listeners', async () => {
    await withHandler(({ registry }) => {
      const count = (): unknown =>
        registry.tracker.eventNames().map((event) => [event, registry.tracker.listenerCount(event)])
      const before = count()
      const handler = httpHandler(registry)
      expect(count()).not.toEqual(before)
      handler.close()
      expect(count()).toEqual(before)
    })
  })
})

test('an internal error becomes an uncaught exception, and the client sees no details', async () => {
  await withHandler(async ({ send, registry }) => {
    const fault = new Error('an internal secret')
    vi.spyOn(registry, 'lookup').mockImplementation(() => {
      throw fault
    })
    const uncaught = nextUncaught()
    const reply = await send('GET /v1/lookup/S')
    expect([reply.status, codeIn(reply)]).toEqual([500, 'ROLLCALL_HTTP_FAILED'])
    expect(reply.text).not.toContain('secret')
    expect(await uncaught).toBe(fault)
  })
})

describe('options', () => {
  test.each<[object, string]>([
    [
      { tokens: 't' },
      'there is no option "tokens". The options are token, readToken, adminToken, allowAnyone, page, metrics, hosts, maxBodyBytes, requestsPerSecond, maxStreams, maxStreamsPerAddress, maxRegistrations, maxRegistrationsPerAddress, heartbeatMs, maxBufferBytes, clock',
    ],
    [
      { metrics: true },
      'The option metrics is true: must be a Registry from prom-client, a list of them, or false',
    ],
    [{ token: '' }, 'The option token is "": must consist of A-Z a-z 0-9 - . _ ~ + / and may end with ='],
    [{ token: 7 }, 'The option token is 7: must consist of A-Z a-z 0-9 - . _ ~ + / and may end with ='],
    [
      { readToken: 'two words' },
      'The option readToken is "…": has white space or a line break, but must consist of A-Z a-z 0-9 - . _ ~ + / and may end with =',
    ],
    [
      { readToken: undefined },
      'The option readToken is undefined: set it to a token, or leave the option out',
    ],
    [
      { token: 'same', readToken: 'same' },
      'The option readToken is "…": must differ from token, or every reader could also write',
    ],
    [{ allowAnyone: 'false' }, 'The option allowAnyone is "false": must be true or false'],
    [{ page: 'yes' }, 'The option page is "yes": must be true or false'],
    [
      { hosts: [] },
      'The option hosts is an array: must be an array with at least one host name or address, each without a port',
    ],
    [
      { hosts: 'localhost' },
      'The option hosts is "localhost": must be an array with at least one host name or address, each without a port',
    ],
    [
      { hosts: ['localhost:80'] },
      'The option hosts is an array: must be an array with at least one host name or address, each without a port',
    ],
    [{ maxBodyBytes: 0 }, 'The option maxBodyBytes is 0: must be a whole number of at least 1'],
    [{ maxStreams: -1 }, 'The option maxStreams is -1: must be a whole number of at least 0'],
    [{ maxStreamsPerAddress: 0 }, 'The option maxStreamsPerAddress is 0: must be a number above 0'],
    [{ maxRegistrations: 1.5 }, 'The option maxRegistrations is 1.5: must be a whole number of at least 0'],
    [
      { heartbeatMs: 2 ** 31 },
      'The option heartbeatMs is 2147483648: must be a whole number from 1 to 2147483647',
    ],
    [{ maxBufferBytes: '1' }, 'The option maxBufferBytes is "1": must be a whole number of at least 1'],
    [{ requestsPerSecond: 0 }, 'The option requestsPerSecond is 0: must be a number above 0'],
    [{ requestsPerSecond: NaN }, 'The option requestsPerSecond is NaN: must be a number above 0'],
  ])('%o is rejected', async (options, message) => {
    await withHandler(({ registry }) => {
      expect(() => httpHandler(registry, options as HttpOptions)).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT', message }),
      )
    })
  })

  test('rejects a closed registry, and anything that is not a registry', async () => {
    for (const registry of [undefined, {}, { tracker: {} }]) {
      expect(() => httpHandler(registry as Registry)).toThrow(
        expect.objectContaining({ code: 'ROLLCALL_INVALID_ARGUMENT' }),
      )
    }
    await withHandler(async ({ registry, net }) => {
      await net.settle(registry.close())
      expect(() => httpHandler(registry)).toThrow(expect.objectContaining({ code: 'ROLLCALL_CLOSED' }))
    })
  })
})

test('a failing metric of the program is an error of that request only', async () => {
  const warned = once(process, 'warning')
  const metrics = {
    contentType: 'text/plain',
    metrics: () => Promise.reject(new Error('the queue does not answer')),
  }
  await withHandler(
    async ({ send }) => {
      const reply = await send('GET /metrics')
      expect([reply.status, codeIn(reply)]).toEqual([500, 'ROLLCALL_HTTP_METRICS'])
      expect((await send('GET /healthz')).status).toBe(200)
    },
    { metrics },
  )
  expect(String((await warned)[0])).toContain('the queue does not answer')
})
