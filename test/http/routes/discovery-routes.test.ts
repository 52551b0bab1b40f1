import { expect, test } from 'vitest'
import type { Registry, ServiceSpec } from '../../../src/index.ts'
import { codeIn, detailIn, withHandler } from '../handler-fixture.ts'

const register = (registry: Registry, address: string | undefined, spec: Partial<ServiceSpec> = {}) =>
  registry.register({ name: 'Billing', version: '1.0.0', address, ...spec })

const ENVOY = 'POST /v3/discovery:endpoints'

test('Prometheus gets a target group for each ready instance with an address', () =>
  withHandler(async ({ send, registry }) => {
    const metadata = { 'team.name': 'a', tier: 2, nested: { x: 1 } }
    const { instance } = register(registry, 'https://[fd00::1]/api', { zone: 'north', metadata })
    register(registry, '10.0.0.2:80', { state: 'unready' })
    register(registry, undefined)
    register(registry, '10.0.0.3:80', { name: 'Other', version: '2.0.0' })
    const targets = async (query: string) =>
      ((await send(`GET /v1/sd/prometheus${query}`)).json as { targets: string[] }[]).flatMap(
        (group) => group.targets,
      )

    expect((await send('GET /v1/sd/prometheus?service=Billing')).json).toEqual([
      {
        targets: ['[fd00::1]:443'],
        labels: {
          __scheme__: 'https',
          __meta_rollcall_service: 'Billing',
          __meta_rollcall_version: '1.0.0',
          __meta_rollcall_id: instance.id,
          __meta_rollcall_node: instance.node,
          __meta_rollcall_node_name: instance.nodeName,
          __meta_rollcall_zone: 'north',
          __meta_rollcall_state: 'ready',
          __meta_rollcall_metadata_team_name: 'a',
          __meta_rollcall_metadata_tier: '2',
        },
      },
    ])
    expect(await targets('')).toEqual(['[fd00::1]:443', '10.0.0.3:80'])
    expect(await targets('?state=any')).toHaveLength(3)
    expect(await targets('?version=2.0.0')).toEqual(['10.0.0.3:80'])
    expect(await targets('?metadata={"tier":[1,2]}')).toEqual(['[fd00::1]:443'])
  }))

test('Traefik gets a service for each name, whole weights, and routers only on request', () =>
  withHandler(async ({ send, registry }) => {
    expect((await send('GET /v1/sd/traefik')).json).toEqual({})
    register(registry, '10.0.0.1:80', { weight: 0.5 })
    register(registry, 'https://b.example', { weight: 2 })
    register(registry, '10.0.0.3:80', { weight: 0 })
    register(registry, 'grpc://10.0.0.4:80')
    register(registry, '10.0.0.5:80', { name: 'a`)@file', weight: 0 })
    const services = {
      Billing: {
        loadBalancer: {
          servers: [
            { url: 'http://10.0.0.1:80', weight: 250 },
            { url: 'https://b.example:443', weight: 1_000 },
          ],
        },
      },
      'a%60)%40file': { loadBalancer: { servers: [{ url: 'http://10.0.0.5:80', weight: 1 }] } },
    }
    expect((await send('GET /v1/sd/traefik')).json).toEqual({ http: { services } })
    const routers = { Billing: { rule: 'Host(`Billing.example.com`)', service: 'Billing' } }
    expect((await send('GET /v1/sd/traefik?domain=example.com')).json).toEqual({
      http: { services, routers },
    })
  }))

test('Envoy gets the IP addresses of each cluster by zone, and 304 while it has the present version', () =>
  withHandler(async ({ send, registry }) => {
    const first = register(registry, '10.0.0.1:80', { zone: 'north', weight: 3 })
    register(registry, 'b.example:80')
    register(registry, '[fd00::1]:81', { state: 'draining' })
    const names = ['Billing?state=any', 'Nobody']
    const endpoint = (address: string, port_value: number) => ({
      address: { socket_address: { address, port_value } },
    })
    const type = 'type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment'
    const { json, headers } = await send(ENVOY, { body: { node: { id: 'envoy' }, resource_names: names } })
    expect(json).toEqual({
      version_info: expect.any(String) as string,
      type_url: type,
      resources: [
        {
          '@type': type,
          cluster_name: 'Billing?state=any',
          endpoints: [
            {
              locality: { zone: 'north' },
              load_balancing_weight: 3,
              lb_endpoints: [
                { endpoint: endpoint('10.0.0.1', 80), health_status: 'HEALTHY', load_balancing_weight: 3 },
              ],
            },
            {
              locality: { zone: '' },
              load_balancing_weight: 1,
              lb_endpoints: [
                { endpoint: endpoint('fd00::1', 81), health_status: 'DRAINING', load_balancing_weight: 1 },
              ],
            },
          ],
        },
        { '@type': type, cluster_name: 'Nobody', endpoints: [] },
      ],
    })
    const body = { resourceNames: names, versionInfo: (json as { version_info: string }).version_info }
    expect((await send(ENVOY, { body })).status).toBe(304)
    const tagged = { body: { resourceNames: names }, headers: { 'if-none-match': headers['etag'] ?? '' } }
    expect((await send(ENVOY, tagged)).status).toBe(304)
    first.unregister()
    expect((await send(ENVOY, { body })).status).toBe(200)
    expect((await send(ENVOY, tagged)).status).toBe(200)
  }))

test('the weight of a zone is the sum of its endpoints, so each keeps its share', () =>
  withHandler(async ({ send, registry }) => {
    for (const [index, weight] of [2, 3].entries())
      register(registry, `10.0.0.${index}:80`, { zone: 'north', weight })
    register(registry, '10.0.0.9:80', { zone: 'south' })
    expect((await send(ENVOY, { body: { resource_names: ['Billing'] } })).json).toMatchObject({
      resources: [{ endpoints: [{ load_balancing_weight: 5 }, { load_balancing_weight: 1 }] }],
    })
  }))

test.each<[string, Partial<ServiceSpec>[], string]>([
  ['their weights add up', [{ weight: 2 }, { weight: 3 }], 'HEALTHY 5'],
  ['only the ready ones count', [{ state: 'draining' }, { weight: 2 }, { state: 'unready' }], 'HEALTHY 2'],
  ['it drains if none is ready', [{ state: 'unready' }, { state: 'draining', weight: 3 }], 'DRAINING 3'],
  ['it is unhealthy if all are', [{ state: 'unready' }, { state: 'starting' }], 'UNHEALTHY 2'],
  ['zones do not split it', [{ zone: 'north' }, { zone: 'south' }], 'HEALTHY 2'],
  ['neither do paths', [{ address: 'http://10.0.0.1/a' }, {}], 'HEALTHY 2'],
])('Envoy gets one endpoint for the workers on a shared port: %s', (_, workers, expected) =>
  withHandler(async ({ send, registry }) => {
    for (const worker of workers) register(registry, '10.0.0.1:80', worker)
    register(registry, '10.0.0.1:81', { weight: 7 })
    const { json } = await send(ENVOY, { body: { resource_names: ['Billing?state=any'] } })
    type Zone = { lb_endpoints: { health_status: string; load_balancing_weight: number }[] }
    const endpoints = (json as { resources: { endpoints: Zone[] }[] }).resources
      .flatMap(({ endpoints: zones }) => zones.flatMap((zone) => zone.lb_endpoints))
      .map((endpoint) => `${endpoint.health_status} ${endpoint.load_balancing_weight}`)
    expect(endpoints.sort()).toEqual([expected, 'HEALTHY 7'].sort())
  }),
)

test('Envoy may describe itself with up to 1 MiB', () =>
  withHandler(async ({ send }) => {
    const statusFor = async (bytes: number) =>
      (await send(ENVOY, { body: { node: { id: 'x'.repeat(bytes) }, resource_names: ['Billing'] } })).status
    expect([await statusFor(1_048_000), await statusFor(1_048_576)]).toEqual([200, 413])
  }))

test.each(['/v1/sd/prometheus?service=Billing', '/v1/sd/traefik?service=Billing'])(
  '%s answers 304 until its content changes',
  (path) =>
    withHandler(async ({ send, registry }) => {
      register(registry, '10.0.0.1:80')
      const tag = (await send(`GET ${path}`)).headers['etag'] ?? ''
      const status = async (tags: string) =>
        (await send(`GET ${path}`, { headers: { 'if-none-match': tags } })).status
      register(registry, '10.0.0.9:80', { name: 'Other' })
      expect([await status(tag), await status(`"x", W/${tag}`), await status('"x"')]).toEqual([304, 304, 200])
      register(registry, '10.0.0.2:80')
      expect(await status(tag)).toBe(200)
    }),
)

test.each([
  ['GET /v1/sd/prometheus?state=fine', undefined, 'The option state'],
  ['GET /v1/sd/prometheus?metadata=region', undefined, 'must be JSON'],
  ['GET /v1/sd/traefik?domain=a`b', undefined, 'The parameter domain'],
  [ENVOY, undefined, 'must be a DiscoveryRequest'],
  [ENVOY, { resource_names: [] }, 'resource_names'],
  [ENVOY, { resource_names: ['Billing?colour=red'] }, 'unknown parameter'],
])('%s with %j is refused', (line, body, detail) =>
  withHandler(async ({ send }) => {
    const reply = await send(line, { body })
    expect([codeIn(reply), detailIn(reply)]).toEqual([
      'ROLLCALL_INVALID_ARGUMENT',
      expect.stringContaining(detail),
    ])
  }),
)
