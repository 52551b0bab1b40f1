import { expect, test, vi } from 'vitest'
import { RouteTable, type ProxyRoute } from '../../../src/calls/proxy/route-table.ts'
import { localRegistry } from '../http/servers.ts'

const ROUTES: readonly ProxyRoute[] = [
  { service: 'any' },
  { service: 'api', path: '/api/' },
  { service: 'v2', path: '/api/v2' },
  { service: 'shop', host: 'Shop.example.com', path: '/cart' },
  { service: 'wild', host: '*.example.com' },
]

test.each([
  ['x', '/', 'any'],
  ['x', '/apis', 'any'],
  ['x', '/api', 'api'],
  ['x', '/api?v2', 'api'],
  ['x', '/api/v2/items', 'v2'],
  ['shop.example.com', '/cart/1', 'shop'],
  ['shop.example.com', '/api', 'wild'],
  ['a.b.example.com', '/', 'wild'],
  ['example.com', '/', 'any'],
  ['badexample.com', '/', 'any'],
])('host %s and path %s go to %s', async (host, path, service) => {
  expect(new RouteTable(await localRegistry(), ROUTES).find(host, path)?.service).toBe(service)
})

/** The table, and the warnings that it gave. */
async function tableOf(...routes: ProxyRoute[]) {
  const registry = await localRegistry()
  using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  return { table: new RouteTable(registry, routes), warnings: warn.mock.calls.map(([text]) => text) }
}

test.each([
  ['/*', ''],
  ['/**', ''],
  ['/api/*', '/api'],
  ['/api/**', '/api'],
  ['/api/*/', '/api'],
  ['/api/**/*', '/api'],
  ['/v1/items:batch', '/v1/items:batch'],
])('the path %s is the prefix "%s", on any host', async (path, prefix) => {
  const { table, warnings } = await tableOf({ service: 's', host: '*', path })
  expect([table.find('a.b', `${prefix}/7`)?.path, warnings]).toEqual([prefix, []])
})

test.each([
  ['/api/:id', '/api'],
  ['/api/{id}', '/api'],
  ['/api/<id>/x', '/api'],
  ['/api/[id]', '/api'],
  ['/api/*/items', '/api'],
  ['/api/(.*)', '/api'],
  ['/api/:id/*', '/api'],
  ['/api*', '/'],
])('the path %s gets a warning that advises %s', async (path, prefix) => {
  const { table, warnings } = await tableOf({ service: 's', path })
  expect(table.find('x', '/api/7')).toBeUndefined()
  expect(warnings).toEqual([expect.stringMatching(`^routes\\[0\\]: .* taken literally.* Write "${prefix}"`)])
})

test.each([
  ['/api', '/api/*'],
  ['/api/*', '/api'],
])('with the paths %s and %s, the plain one wins and a warning says so', async (...paths) => {
  const { table, warnings } = await tableOf(...paths.map((path) => ({ service: path, path })))
  expect(table.find('x', '/api/7')?.service).toBe('/api')
  expect(warnings).toEqual([expect.stringContaining('Only the route with "/api" is used')])
})

test.each([
  [{}, 'The name of the service is undefined'],
  [{ service: 's', sevrice: 1 }, 'there is no option "sevrice"'],
  [{ service: 's', path: 'api' }, 'The option path is "api"'],
  [{ service: 's', path: '/a?b' }, 'The option path'],
  [{ service: 's', host: 'a:80' }, 'The option host is "a:80"'],
  [{ service: 's', host: 'a.*' }, 'It may be * or begin with *.'],
  [{ service: 's', servername: '10.0.0.1' }, 'not an IP address'],
  [{ service: 's', rewriteLocation: 'no' }, 'The option rewriteLocation'],
  [{ service: 's', path: '/b', requirement: 'soon' }, 'soon'],
  [{ service: 's', keyHeader: 'x-user' }, "works with the balances 'hash' and 'owner' only"],
  [{ service: 's', keyQuery: 'doc' }, "works with the balances 'hash' and 'owner' only"],
  [{ service: 's', balance: 'Owner', keyQuery: 'doc' }, 'The option balance is "Owner"'],
  [{ service: 's', keyQuery: 'a&b' }, 'must be the name of a query parameter'],
  [{ service: 's', keySegment: 1 }, "works with the balances 'hash' and 'owner' only"],
  [{ service: 's', balance: 'hash', keyHeader: 'x user' }, 'must be the name of a header'],
  [{ service: 's', balance: 'hash', keyQuery: '' }, 'The option keyQuery is ""'],
  [{ service: 's', balance: 'hash', keyQuery: '?doc' }, 'must be the name of a query parameter'],
  [{ service: 's', balance: 'hash', keySegment: 0 }, 'The option keySegment is 0'],
  [{ service: 's', balance: 'hash', keySegment: 1.5 }, 'must be an integer from 1'],
  [{ service: 's', balance: 'hash', keySegment: '1' }, 'must be an integer from 1'],
  [{ service: 's', balance: 'owner', keyQuery: 'doc', keySegment: 1 }, /keySegment .* the option keyQuery/],
  [{ service: 's', balance: 'owner', keyHeader: 'doc', keyQuery: 'doc' }, /keyQuery .* the option keyHeader/],
  [{ service: 's', balance: 'owner', key: 'plan', keyHeader: 'doc' }, /keyHeader .* the option key\b/],
  [{ service: 's', path: '/a/' }, 'An earlier route has the same host and path'],
  [null, 'must be an object'],
])('the error for the route %j names it', async (route, message) => {
  const registry = await localRegistry()
  const create = () => new RouteTable(registry, [{ service: 's', path: '/a' }, route as never])
  expect(create).toThrow(/^routes\[1\]: /)
  expect(create).toThrow(message)
})
