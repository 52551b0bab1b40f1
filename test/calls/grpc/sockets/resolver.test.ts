import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import {
  Client,
  credentials,
  experimental,
  Metadata,
  status,
  type ChannelOptions,
  type ServiceError,
} from '@grpc/grpc-js'
import { expect, onTestFinished, test, vi } from 'vitest'
import { checkApi } from '../../../../src/calls/grpc/api-check.ts'
import { CHANNEL_OPTIONS, registerResolver } from '../../../../src/calls/grpc/index.ts'
import { createRegistry, type Registry, type ServiceSpec } from '../../../../src/index.ts'
import { bundled } from '../../../support/bundled.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { readPage } from '../../../docs/pages.ts'
import { addServer as addHttpServer, localRegistry, says } from '../../http/servers.ts'
import { freePort } from '../../../support/free-port.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { Fleet } from '../../../processes/fleet.ts'
import { ECHO, listen } from '../echo.ts'
import type { GrpcCommands } from '../server-process.ts'
import { onUnix } from '../../../support/systems.ts'

/** A client. Its calls resolve with the name of the server, or with the error. */
function clientOf(registry: Registry, target: string, options: ChannelOptions = {}) {
  registerResolver(registry)
  const client = new Client(target, credentials.createInsecure(), { ...CHANNEL_OPTIONS, ...options })
  onTestFinished(() => client.close())
  const { path, requestSerialize, responseDeserialize } = ECHO.who
  const call = (metadata = new Metadata()) =>
    new Promise<string | ServiceError>((resolve) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, 'who', metadata, (error, name) =>
        resolve(error ?? name ?? ''),
      ),
    )
  /** The sorted answers of so many calls, one after the other. */
  const answers = async (count: number, metadata?: Metadata): Promise<string[]> => {
    const all: string[] = []
    while (all.length < count) all.push(String(await call(metadata)))
    return all.sort()
  }
  return { call, answers }
}

async function openRegistry(): Promise<Registry> {
  const registry = await createRegistry({ name: 'caller', cluster: CLUSTER, outlierBackoffMs: 120_000 })
  onTestFinished(() => registry.close())
  return registry
}

/** A server in this process. It answers with its name, or fails with a status. */
async function addServer(
  registry: Registry,
  answer: string | status | undefined,
  spec: Partial<ServiceSpec> = {},
) {
  const { server, address } = await listen((_, respond) => {
    if (answer !== undefined) respond(typeof answer === 'string' ? null : { code: answer }, String(answer))
  })
  onTestFinished(() => server.forceShutdown())
  return registry.register({ name: 'Echo', version: '2.0.0', address, ...spec })
}

onUnix('signals')('three server processes: one is killed, one drains, and a new version comes', async () => {
  const registry = await openRegistry()
  const fleet = new Fleet<GrpcCommands>(await bundled(new URL('../server-process.ts', import.meta.url)))
  onTestFinished(() => fleet.end())
  const start = async (name: string, version: string) => {
    const child = fleet.spawn()
    await child.ask('open', { name, cluster: CLUSTER, join: registry.addresses }, version)
    return child
  }
  const [a, b] = await Promise.all(['a', 'b', 'c'].map((name) => start(name, '2.0.0')))
  const { answers } = clientOf(registry, 'rollcall:///Echo?requirement=~>2.0')
  const poll = (count: number) => expect.poll(() => answers(count), { timeout: 120_000 })
  await poll(3).toEqual(['a', 'b', 'c'])

  await a!.kill()
  await poll(4).toEqual(['b', 'b', 'c', 'c'])

  const next = start('d', '2.1.0')
  b!.signal('SIGTERM')
  const seen = new Set<string>()
  while (b!.end === undefined) for (const answer of await answers(5)) seen.add(answer)
  expect([...seen].filter((answer) => !['b', 'c', 'd'].includes(answer))).toEqual([])

  await next
  await poll(4).toEqual(['d', 'd', 'd', 'd'])
})

test('an instance that drains gets no new call, and its running call goes on', async () => {
  const registry = await localRegistry()
  const held: (() => void)[] = []
  const { server, address } = await listen((_, respond) => void held.push(() => respond(null, 'slow')))
  onTestFinished(() => server.forceShutdown())
  const handle = registry.register({ name: 'Echo', version: '2.1.0', address })
  const { call, answers } = clientOf(registry, 'rollcall:///Echo')
  const running = call()
  await expect.poll(() => held.length).toBe(1)
  await addServer(registry, 'other')
  handle.update({ state: 'draining' })
  expect(await answers(3)).toEqual(['other', 'other', 'other'])
  held[0]?.()
  expect([await running, held.length]).toEqual(['slow', 1])
})

test.each(['https_proxy', 'http_proxy', 'grpc_proxy'])(
  'the channel options keep calls away from %s',
  async (variable) => {
    const registry = await localRegistry()
    await addServer(registry, 'direct')
    const { server, handle } = await addHttpServer(registry, says(''))
    const tunnels: unknown[] = []
    server.on('connect', ({ url }, socket) => {
      tunnels.push(url)
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
    })
    onTestFinished(() => void vi.unstubAllEnvs())
    for (const other of ['https_proxy', 'http_proxy', 'grpc_proxy', 'no_proxy', 'no_grpc_proxy'])
      vi.stubEnv(other, '')
    vi.stubEnv(variable, `http://${handle.instance.address}`)
    expect([await clientOf(registry, 'rollcall:///Echo').call(), tunnels]).toEqual(['direct', []])
    await clientOf(registry, 'rollcall:///Echo', { 'grpc.enable_http_proxy': 1 }).call()
    expect(tunnels).toContain('Echo:443')
  },
)

test('a grpc-js that lacks a part of its experimental API is refused at the start', async () => {
  const registry = await localRegistry()
  const mismatch = (part: string) =>
    expect.objectContaining({
      code: 'ROLLCALL_PACKAGE_MISMATCH',
      message: expect.stringContaining(`lacks experimental.${part}`) as string,
    }) as Error
  expect(() => checkApi(undefined)).toThrow(mismatch('registerResolver'))
  expect(() => checkApi({ ...experimental, statusOrFromValue: undefined })).toThrow(
    mismatch('statusOrFromValue. Install'),
  )
  const { prototype } = experimental.LeafLoadBalancer
  const original = Object.getOwnPropertyDescriptors(prototype)
  onTestFinished(() => void Object.defineProperties(prototype, original))
  Reflect.deleteProperty(prototype, 'getPicker')
  expect(() => registerResolver(registry)).toThrow(mismatch('LeafLoadBalancer.prototype.getPicker'))
})

test('each scheme has its own registry', async () => {
  const [production, staging] = [await localRegistry(), await localRegistry()]
  await addServer(production, 'production')
  await addServer(staging, 'staging')
  registerResolver(staging, { scheme: 'staging' })
  expect(await clientOf(production, 'staging:///Echo').call()).toBe('staging')
  expect(await clientOf(production, 'rollcall:///Echo').call()).toBe('production')
})

test('a policy of the client gets the addresses of all matching versions', async () => {
  const registry = await localRegistry()
  await addServer(registry, 'old')
  await addServer(registry, 'new', { version: '2.1.0' })
  const config = JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] })
  const { answers } = clientOf(registry, 'rollcall:///Echo', { 'grpc.service_config': config })
  await expect.poll(() => answers(2)).toEqual(['new', 'old'])
})

test('zone, weights and keys of the target choose as a lookup does', async () => {
  const registry = await openRegistry()
  await addServer(registry, 'a', { zone: 'north', weight: 3 })
  await addServer(registry, 'b', { zone: 'north' })
  await addServer(registry, 'c', { zone: 'south' })
  await addServer(registry, 'other', { version: '3.0.0' })
  const near = clientOf(registry, 'rollcall:///Echo?requirement=2.0.0&zone=north&balance=weighted')
  await expect.poll(() => near.answers(4)).toEqual(['a', 'a', 'a', 'b'])

  const hashed = clientOf(registry, 'rollcall:///Echo?requirement=2.0.0&balance=hash&keyHeader=x-user')
  const weightFor = (key: string) =>
    registry.acquire('Echo', '2.0.0', { balance: 'hash', key }).service?.weight
  const key = Array.from({ length: 100 }, (_, user) => String(user)).find((user) => weightFor(user) === 3)
  const metadata = new Metadata()
  metadata.set('x-user', key ?? '')
  await expect.poll(() => hashed.answers(12, metadata)).toEqual(Array(12).fill('a'))
})

test('with the balance owner, a call fails if its owner fails or cannot be reached, or if it has no key', async () => {
  const registry = await openRegistry()
  const handles = [
    await addServer(registry, 'works'),
    await addServer(registry, status.UNAVAILABLE, { version: '2.1.0' }),
    registry.register({ name: 'Echo', version: '2.0.0', address: '127.0.0.1:1' }),
  ]
  const expected = [/^works$/, /^Error: 14 UNAVAILABLE/, /owns the key is not reachable: it is on caller/]
  const { call } = clientOf(registry, 'rollcall:///Echo?balance=owner&keyHeader=x-user')
  const owners = new Set<number>()
  for (let user = 0; user < 60; user++) {
    const metadata = new Metadata()
    metadata.set('x-user', String(user))
    const found = registry.lookup('Echo', undefined, { balance: 'owner', key: String(user) })
    const owner = handles.findIndex(({ instance }) => found.ok && instance.id === found.service.id)
    expect(String(await call(metadata))).toMatch(expected[owner]!)
    owners.add(owner)
  }
  expect(owners.size).toBe(3)
  expect(await call()).toMatchObject({
    code: status.INTERNAL,
    details: expect.stringContaining('"x-user"') as string,
  })
})

test('an instance without a connection is skipped, and one whose calls fail is avoided', async () => {
  const registry = await openRegistry()
  registry.register({ name: 'Echo', version: '2.1.0', address: '127.0.0.1:1' })
  await addServer(registry, status.UNAVAILABLE)
  await addServer(registry, status.NOT_FOUND)
  const { call } = clientOf(registry, 'rollcall:///Echo?versions=all')
  await expect
    .poll(() => call().then(() => registry.diagnostics().services.outliers), { interval: 1 })
    .toBe(1)
  for (let count = 0; count < 10; count++) expect(await call()).toMatchObject({ code: status.NOT_FOUND })
  expect(registry.diagnostics().services.outliers).toBe(1)
})

test.each([
  [true, 'UNKNOWN', 5, 5],
  [true, 'INTERNAL', 5, 5],
  [true, 'NOT_FOUND', 8, 0],
  [false, 'INTERNAL', 8, 8],
] as const)(
  'with safeRollouts %s, a new version that answers %s fails %i of 8 calls',
  async (safeRollouts, code, failed, serverErrors) => {
    const registry = await localRegistry({ safeRollouts, logger: keptLog().logger })
    await addServer(registry, 'old')
    await addServer(registry, status[code], { version: '2.0.1' })
    const answers = await clientOf(registry, 'rollcall:///Echo').answers(8)
    expect(answers.filter((answer) => answer !== 'old')).toHaveLength(failed)
    expect(registry.diagnostics().serverErrors).toEqual({ Echo: serverErrors })
  },
)

test('a call fails at once without an instance, unless it waits for one', async () => {
  const registry = await openRegistry()
  const { call } = clientOf(registry, 'rollcall:///Echo')
  expect(await call()).toMatchObject({
    code: status.UNAVAILABLE,
    details: 'No instance of "Echo" matches the target and has an address',
  })
  const waiting = call(new Metadata({ waitForReady: true }))
  await addServer(registry, 'late')
  expect(await waiting).toBe('late')
  await registry.close()
  expect(await call()).toMatchObject({ code: status.UNAVAILABLE })
})

test('calls that wait for the first sync pick again once, however many they are', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const registry = await createRegistry({ cluster: CLUSTER, join: address, logger: false })
  onTestFinished(() => registry.close())
  const queued = vi.spyOn(experimental.QueuePicker.prototype, 'pick')
  onTestFinished(() => queued.mockRestore())
  const { call } = clientOf(registry, 'rollcall:///Echo')
  const calls = Array.from({ length: 200 }, () => call(new Metadata({ waitForReady: true })))
  const seed = await createRegistry({ cluster: CLUSTER, listen: address })
  onTestFinished(() => seed.close())
  await addServer(seed, 'late')
  expect(new Set(await Promise.all(calls))).toEqual(new Set(['late']))
  expect(queued.mock.calls.length).toBeLessThan(200 * 20)
})

test('the service config of the client applies, beside the policy', async () => {
  const registry = await openRegistry()
  await addServer(registry, 'old')
  await addServer(registry, undefined, { version: '2.1.0' })
  const config = { methodConfig: [{ name: [{ service: 'test.Echo' }], timeout: '0.05s' }] }
  const { call } = clientOf(registry, 'rollcall:///Echo', { 'grpc.service_config': JSON.stringify(config) })
  await expect.poll(call).toMatchObject({ code: status.DEADLINE_EXCEEDED })
})

test.each([
  ['rollcall:///Echo?colour=red', 'unknown parameter "colour"'],
  ['rollcall:///Echo?requirement=soon', 'ROLLCALL_INVALID_REQUIREMENT'],
  ['rollcall:///Echo?balance=hash', 'need keyHeader'],
])('the calls to %s fail and say why', async (target, text) => {
  expect(await clientOf(await localRegistry(), target).call()).toMatchObject({
    code: status.UNAVAILABLE,
    details: expect.stringContaining(text) as string,
  })
})

test('calls follow levers', async () => {
  const registry = await localRegistry()
  await addServer(registry, 'old')
  await addServer(registry, 'new', { version: '2.1.0' })
  const { answers } = clientOf(registry, 'rollcall:///Echo')
  const target = { service: 'Echo', version: '2.1.0', scope: 'node', reason: 'test', forMs: 600_000 } as const
  await expect.poll(() => answers(2)).toEqual(['new', 'new'])
  const { id } = registry.levers.pull({ kind: 'out-of-service', ...target })
  expect(await answers(2)).toEqual(['old', 'old'])
  registry.levers.release(id)
  registry.levers.pull({ kind: 'shift', percent: 25, ...target })
  await expect.poll(() => answers(4)).toEqual(['new', 'old', 'old', 'old'])
})

test('the first calls of a client keep the version, the zone, the weights and the keys', async () => {
  const registry = await localRegistry()
  // Channels share connections, so each case has its own servers.
  const firstCalls = async (name: string, query: string, spec: Partial<ServiceSpec> = {}) => {
    await addServer(registry, 'a', { name })
    await addServer(registry, 'b', { name, ...spec })
    const { call } = clientOf(registry, `rollcall:///${name}?${query}`)
    return () =>
      Promise.all(
        Array.from({ length: 40 }, (_, user) => call(Metadata.fromHttp2Headers({ user: `${user}` }))),
      )
  }
  for (const [name, query, spec, count] of [
    ['Version', '', { version: '2.1.0' }, 40],
    ['Zone', 'zone=north', { zone: 'north' }, 40],
    ['Weight', 'balance=weighted', { weight: 3 }, 30],
  ] as const) {
    const calls = await firstCalls(name, query, spec)
    expect(
      (await calls()).filter((answer) => answer === 'b'),
      name,
    ).toHaveLength(count)
  }
  const hashed = await firstCalls('Hash', 'balance=hash&keyHeader=user')
  expect(await hashed()).toEqual(await hashed())
})

test('calls stay with a server that renews its connections', async () => {
  const registry = await localRegistry()
  await addServer(registry, 'old')
  const peers = new Set<string>()
  const { server, address } = await listen(
    (call, respond) => {
      peers.add(call.getPeer())
      respond(null, 'new')
    },
    undefined,
    { 'grpc.max_connection_age_ms': 100 },
  )
  onTestFinished(() => server.forceShutdown())
  registry.register({ name: 'Echo', version: '2.1.0', address })
  const { call } = clientOf(registry, 'rollcall:///Echo')
  while (peers.size < 4) expect(await call()).not.toBe('old')
})

test('a call does not wait for ever for a connection that never opens', async () => {
  const registry = await localRegistry()
  const silent = createServer((socket) => void socket.unref()).listen(0, '127.0.0.1')
  await once(silent, 'listening')
  onTestFinished(() => void silent.close())
  registry.register({
    name: 'Echo',
    version: '2.1.0',
    address: `127.0.0.1:${(silent.address() as AddressInfo).port}`,
  })
  await addServer(registry, 'old')
  expect(await clientOf(registry, 'rollcall:///Echo').answers(2)).toEqual(['old', 'old'])
})

test('an instance that is ready again gets the next call, in spite of the back-off', async () => {
  const registry = await localRegistry()
  const address = `127.0.0.1:${await freePort()}`
  const handle = registry.register({ name: 'Echo', version: '2.0.0', address })
  const { call } = clientOf(registry, 'rollcall:///Echo', { 'grpc.initial_reconnect_backoff_ms': 100_000 })
  expect(String(await call())).toContain('is reachable')
  handle.update({ state: 'draining' })
  await expect.poll(async () => String(await call())).toContain('matches the target')
  const { server } = await listen((_, respond) => respond(null, 'back'), address)
  onTestFinished(() => server.forceShutdown())
  handle.update({ state: 'ready' })
  expect(await call()).toBe('back')
})

test('with the keep-alive options of the manual, an idle connection sends pings, and one that is forgotten is replaced', async () => {
  const { server, address } = await listen((_, respond) => respond(null, 'fine'))
  onTestFinished(() => server.forceShutdown())
  const links: { packets: number; isForgotten: boolean }[] = []
  const nat = createServer((near) => {
    const link = { packets: 0, isForgotten: false }
    links.push(link)
    const far = connect(Number(address.split(':')[1]), '127.0.0.1')
    near.on('data', (chunk) => link.isForgotten || (link.packets++, far.write(chunk)))
    far.on('data', (chunk) => link.isForgotten || near.write(chunk))
    for (const end of [near, far]) end.on('error', () => undefined)
    near.on('close', () => far.destroy())
  })
  await once(nat.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void nat.close())
  const registry = await openRegistry()
  registry.register({
    name: 'Echo',
    version: '2.0.0',
    address: `127.0.0.1:${(nat.address() as AddressInfo).port}`,
  })
  const options = [
    ...readPage('docs/calling.md').text.matchAll(/^ {2}'(grpc\.keepalive\w+)': ([\d_]+)/gm),
  ].map(([, name = '', text = '']) => [name, Number(text.replaceAll('_', ''))] as const)
  const faster = { 'grpc.keepalive_time_ms': 50, 'grpc.keepalive_timeout_ms': 1_000 }
  expect(options.map(([name]) => name)).toEqual(expect.arrayContaining(Object.keys(faster)))
  const { call } = clientOf(registry, 'rollcall:///Echo', { ...Object.fromEntries(options), ...faster })
  expect(await call()).toBe('fine')
  const link = links.at(-1)!
  const { packets } = link
  await expect.poll(() => link.packets).toBeGreaterThan(packets + 5)
  link.isForgotten = true
  await expect.poll(() => links.at(-1) !== link).toBe(true)
  expect(await call()).toBe('fine')
})

test('in after, an open channel and a new one call the instances that the node last knew', async () => {
  const provider = await openRegistry()
  await addServer(provider, 'a')
  const registry = await createRegistry({ cluster: CLUSTER, join: provider.addresses })
  await registry.waitFor('Echo')
  const { call } = clientOf(registry, 'rollcall:///Echo')
  await call()
  const after = vi.fn(() =>
    Promise.all([call(), clientOf(registry, 'rollcall:///Echo?stale=keep-last').call()]),
  )
  await registry.shutdown({ after })
  expect(after).toHaveResolvedWith(['a', 'a'])
  expect(await call()).toMatchObject({ code: status.UNAVAILABLE })
})
