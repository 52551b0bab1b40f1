import inject, { type Response } from 'light-my-request'
import { expect, test } from 'vitest'
import { httpHandler, type HttpHandler, type HttpOptions } from '../../src/http/index.ts'
import { PAGE_FILES } from '../../src/http/page/built-page.mjs'
import { cluster, simulate, type SimNode } from '../../src/testing/index.ts'

type Ask = (url: string, method?: 'GET' | 'HEAD' | 'POST') => Promise<Response>

const withNode = (
  options: HttpOptions,
  scenario: (ask: Ask, handler: HttpHandler) => Promise<void>,
): Promise<void> =>
  simulate({ seed: 1 }, async (net) => {
    const [{ registry, clock }] = (await cluster(1, { net })) as [SimNode]
    const handler = httpHandler(registry, { allowAnyone: true, clock, ...options })
    const ask: Ask = (url, method = 'GET') =>
      inject((request, response) => handler(request, response), { url, method })
    await scenario(ask, handler)
    handler.close()
  })

test.each(['/', '/page.css', '/page.js'] as const)(
  '%s needs no token and has a strict content security policy',
  async (path) => {
    await withNode({ readToken: 'secret' }, async (ask) => {
      const { statusCode, payload, headers } = await ask(path)
      expect([statusCode, payload]).toEqual([200, PAGE_FILES[path].body])
      expect(headers).toMatchObject({
        'content-type': PAGE_FILES[path].type,
        'cache-control': 'no-store',
        'x-content-type-options': 'nosniff',
        'content-security-policy':
          "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
          "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
      })
      expect((await ask(path, 'HEAD')).payload).toBe('')
      expect((await ask(path, 'POST')).statusCode).toBe(405)
    })
  },
)

test('page: false disables the page', async () => {
  await withNode({ page: false }, async (ask) => {
    for (const path of Object.keys(PAGE_FILES)) expect((await ask(path)).statusCode).toBe(404)
  })
})

test.each([
  ['/the/path', './path/'],
  ['/the/path?', './path/'],
  ['/the/path//evil.example', './evil.example/'],
])('below a mount path, %s is redirected to the address with a slash', async (url, location) => {
  await withNode({}, async (_, handler) => {
    // Express sets `originalUrl` and removes the mount path from `url`.
    const response = await inject(
      (request, reply) => handler(Object.assign(request, { originalUrl: url, url: '/' }), reply),
      { url },
    )
    expect([response.statusCode, response.headers.location]).toEqual([308, location])
  })
})

test('the parameter status of the events must be true or false', async () => {
  await withNode({}, async (ask) => {
    const { statusCode, payload } = await ask('/v1/events?status=yes')
    expect([statusCode, payload]).toEqual([400, expect.stringContaining('must be true or false')])
  })
})
