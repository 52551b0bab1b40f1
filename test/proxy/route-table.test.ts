import { expect, test } from 'vitest'
import { RouteTable, type ProxyRoute } from '../../src/proxy/route-table.ts'
import { localRegistry } from '../fetch/servers.ts'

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

test.each([
  [{}, 'The name of the service is undefined'],
  [{ service: 's', sevrice: 1 }, 'there is no option "sevrice"'],
  [{ service: 's', path: 'api' }, 'The option path is "api"'],
  [{ service: 's', path: '/a?b' }, 'The option path'],
  [{ service: 's', host: 'a:80' }, 'The option host is "a:80"'],
  [{ service: 's', host: '*.a', preserveHost: true }, 'needs a host without *'],
  [{ service: 's', path: '/b', requirement: 'soon' }, 'soon'],
  [{ service: 's', keyHeader: 'x-user' }, "works with the balance 'hash' only"],
  [{ service: 's', path: '/a/' }, 'An earlier route has the same host and path'],
  [null, 'must be an object'],
])('the error for the route %j names it', async (route, message) => {
  const registry = await localRegistry()
  const create = () => new RouteTable(registry, [{ service: 's', path: '/a' }, route as never])
  expect(create).toThrow(/^routes\[1\]: /)
  expect(create).toThrow(message)
})
