import { once } from 'node:events'
import { createServer } from 'node:https'
import { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { performance } from '../../../src/base/timers.ts'
import { readEngineAddress } from '../../../src/docker/engine-address.ts'
import { createRegistrar, type RegistrarOptions } from '../../../src/docker/index.ts'
import { readServices } from '../../../src/docker/labels.ts'
import { Offer } from '../../../src/docker/offer.ts'
import { createRegistry, Monitor, type Registry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { makeCertificate } from '../../support/certificate.ts'
import { addServer, localRegistry, LONG_MS } from '../../calls/http/servers.ts'
import { freezeTime } from '../../support/frozen-time.ts'
import { stall } from '../../support/stall.ts'
import { containerWith, WEB } from '../containers.ts'
import { FakeEngine } from './fake-engine.ts'
import { IS_WINDOWS } from '../../support/systems.ts'

async function openRegistry(join: readonly string[] = []): Promise<Registry> {
  const registry = await createRegistry({ cluster: CLUSTER, join })
  onTestFinished(() => registry.close())
  return registry
}

function follow(registry: Registry, options: RegistrarOptions) {
  const registrar = createRegistrar(registry, { env: {}, leaseMs: LONG_MS, ...options })
  const problems: string[] = []
  registrar.on('problem', ({ error }) => problems.push(`${error.code} ${error.message}`))
  /** The id of the container and the state of each instance. */
  const states = () =>
    expect.poll(
      () =>
        registry
          .services()
          .map(({ metadata, state }) => `${metadata['containerId'] as string} ${state}`)
          .sort(),
      { interval: 10 },
    )
  return { registrar, problems, states, connected: once(registrar, 'connected') }
}

/** An engine with one labelled container, and a registrar that has registered it. */
async function setUp(options: RegistrarOptions = {}) {
  const engine = new FakeEngine()
  engine.set(containerWith(WEB))
  engine.set(containerWith({ other: 'x' }, { Id: 'plain' }))
  const [registry, address] = [await openRegistry(), await engine.listen()]
  const followed = follow(registry, { engine: address, ...options })
  await followed.connected
  return { engine, registry, address, ...followed }
}

test('follows the events with no further list, and only reads', async () => {
  const { engine, registry, states, problems } = await setUp()
  expect(registry.services()).toHaveLength(1)
  engine.emit('plain', 'pause')
  engine.emit('c1', 'exec_start: true')
  engine.set(containerWith(WEB, { Id: 'c2' }), 'start')
  await states().toEqual(['c1 ready', 'c2 ready'])
  engine.set(
    containerWith(WEB, { State: { Status: 'running', Health: { Status: 'unhealthy' } } }),
    'health_status: unhealthy',
  )
  engine.set(containerWith(WEB, { Id: 'c2', State: { Status: 'stopped' } }), 'died')
  await states().toEqual(['c1 unready'])
  expect(new Set(engine.requests.slice(4))).toEqual(
    new Set(['GET /v1.41/networks/bridge', 'GET /v1.41/containers/c1/json', 'GET /v1.41/containers/c2/json']),
  )
  expect([engine.requests.slice(0, 4), problems]).toEqual([
    ['GET /_ping', 'GET /v1.41/info', 'GET /v1.41/events', 'GET /v1.41/containers/json'],
    [],
  ])
})

test('the containers of a full host come and go in a few messages', async () => {
  const engine = new FakeEngine()
  for (let at = 0; at < 100; at++) engine.set(containerWith(WEB, { Id: `c${at}` }))
  const registry = await openRegistry()
  const observer = await openRegistry(registry.addresses)
  await expect.poll(() => observer.nodes().filter(({ status }) => status === 'up')).toHaveLength(2)
  let beats = 0
  observer.tracker.on('diff', () => beats++)
  const { registrar } = follow(registry, { engine: await engine.listen() })
  await expect.poll(() => observer.services()).toHaveLength(100)
  registrar.close()
  await expect.poll(() => observer.services()).toEqual([])
  expect(beats).toBeLessThanOrEqual(5)
})

test('a result of a health check counts that the engine stores only after its event', async () => {
  const { engine, states } = await setUp({ listPeriodMs: LONG_MS })
  const withHealth = (Status: string) =>
    containerWith(WEB, { State: { Status: 'running', Health: { Status } } })
  engine.set(withHealth('starting'), 'health_status')
  await states().toEqual(['c1 starting'])
  engine.set(withHealth('unhealthy'))
  await states().toEqual(['c1 unready'])
})

test('the stop signal makes a container drain until it runs again, and another signal does not', async () => {
  const { engine, states } = await setUp()
  engine.set(
    containerWith(WEB, {
      Config: { Labels: WEB, StopSignal: 'SIGQUIT' },
      State: { Status: 'paused', StartedAt: 'first' },
    }),
    'pause',
  )
  for (const signal of ['1', undefined]) engine.emit('c1', 'kill', { signal })
  await states().toEqual(['c1 unready'])
  engine.emit('c1', 'kill', { signal: '3' })
  await states().toEqual(['c1 draining'])
  engine.set(containerWith(WEB, { State: { Status: 'running', StartedAt: 'second' } }), 'start')
  await states().toEqual(['c1 ready'])
})

test.each([
  [300, 301, 'draining'],
  [300, 421, 'ready'],
  [-1, 1_000, 'draining'],
  [null, 60, 'draining'],
  [null, 121, 'ready'],
])(
  'with the stop timeout %s, a container that runs %i s after the signal is %s',
  async (StopTimeout, seconds, state) => {
    const { engine, registry, states } = await setUp({ leaseMs: 10_000_000 })
    engine.emit('c1', 'kill', { signal: '15' })
    await states().toEqual(['c1 draining'])
    const now = vi
      .spyOn(performance, 'now')
      .mockImplementation(() => globalThis.performance.now() + seconds * 1_000)
    onTestFinished(() => now.mockRestore())
    engine.set(containerWith(WEB, { Name: '/later', Config: { Labels: WEB, StopTimeout } }), 'rename')
    await expect
      .poll(() => registry.services())
      .toMatchObject([{ state, metadata: { containerName: 'later' } }])
  },
)

test('an inspection from before the death of a container does not bring it back', async () => {
  const { engine, registry, states } = await setUp()
  const held = (engine.held = [] as (() => void)[])
  engine.emit('c1', 'rename')
  await expect.poll(() => held.length).toBe(1)
  engine.containers.delete('c1')
  engine.emit('c1', 'die')
  await states().toEqual([])
  let ups = 0
  registry.on('service_up', () => ups++)
  held[0]?.()
  await expect.poll(() => held.length).toBe(2)
  expect(ups).toBe(0)
})

describe('the engine is the authority', () => {
  test('the periodic list repairs lost events', async () => {
    const { engine, states } = await setUp({ listPeriodMs: 100 })
    engine.containers.delete('c1')
    engine.set(containerWith(WEB, { Id: 'c2' }))
    await states().toEqual(['c2 ready'])
  })

  test.each([
    ['breaks', (engine: FakeEngine) => engine.dropStreams()],
    ['has rubbish', (engine: FakeEngine) => engine.write('{"Type":\n')],
  ])(
    'a stream of events that %s is followed by a list, and what still runs stays the same instance',
    async (_, disturb) => {
      const { engine, registry, states, problems } = await setUp()
      const [before] = registry.services()
      engine.set(containerWith(WEB, { Id: 'c2' }))
      disturb(engine)
      await states().toEqual(['c1 ready', 'c2 ready'])
      expect([registry.services()[0]?.id, problems]).toEqual([
        before?.id,
        [expect.stringContaining('is out of reach')],
      ])
    },
  )

  test('the leases end while the engine is out of reach, and the services come back with it', async () => {
    const { engine, states, problems } = await setUp({ leaseMs: 500 })
    engine.refusalOf = () => 500
    engine.dropStreams()
    await states().toEqual([])
    engine.refusalOf = () => undefined
    await states().toEqual(['c1 ready'])
    expect(problems).toHaveLength(1)
  })

  test('a failed inspection is reported once, and only it is repeated', async () => {
    const { engine, states, problems } = await setUp()
    engine.requests.length = 0
    engine.broken.add('c2')
    engine.set(containerWith(WEB, { Id: 'c2' }), 'start')
    await expect.poll(() => engine.requests.length).toBeGreaterThan(1)
    engine.broken.clear()
    await states().toEqual(['c1 ready', 'c2 ready'])
    expect(problems).toEqual([expect.stringContaining('Container c2: The engine did not describe it')])
    expect(new Set(engine.requests)).toEqual(new Set(['GET /v1.41/containers/c2/json']))
  })

  test('the stream of events has TCP keep-alive, so that its silent loss is noticed', async () => {
    const setKeepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive')
    onTestFinished(() => setKeepAlive.mockRestore())
    await setUp()
    expect(setKeepAlive).toHaveBeenCalledWith(true, 10_000)
  })

  test.each([
    ['Docker', 'connect', { ID: 'network1', Attributes: { container: 'c1' } }],
    ['Podman', 'connect', { ID: 'c1' }],
  ])('a network event of %s changes the address', async (_, Action, Actor) => {
    const { engine, registry } = await setUp()
    engine.set(containerWith(WEB, { NetworkSettings: { Networks: { other: { IPAddress: '10.9.9.9' } } } }))
    engine.write(`${JSON.stringify({ Type: 'network', Action, Actor })}\n`)
    await expect.poll(() => registry.services()[0]?.address).toMatch(/^10\.9\.9\.9:/)
  })
})

test('a mistake in the labels is one line that names the container', async () => {
  const { engine, states, problems } = await setUp()
  const { 'rollcall.port': _, ...withoutPort } = WEB
  engine.set(containerWith(withoutPort, { Id: 'c2', Name: '/shop' }), 'start')
  engine.set(
    containerWith({ ...WEB, 'rollcall.metadata.text': 'x'.repeat(20_000) }, { Id: 'c3', Name: '/big' }),
    'start',
  )
  await expect.poll(() => problems.length).toBe(2)
  for (const id of ['c2', 'c3']) engine.emit(id, 'rename')
  engine.set(containerWith(WEB, { Id: 'c4' }), 'start')
  await states().toEqual(['c1 ready', 'c4 ready'])
  expect(problems.sort()).toEqual([
    expect.stringMatching(/^ROLLCALL_DOCKER_LABEL Container big: cannot offer "Web"/),
    'ROLLCALL_DOCKER_LABEL Container shop: The label rollcall.port is missing',
  ])
})

test('a container whose labels are all in upper case is found by the list', async () => {
  const { engine, states } = await setUp({ listPeriodMs: 100 })
  engine.set(
    containerWith(
      { 'ROLLCALL.NAME': 'Web', 'ROLLCALL.VERSION': '1.0.0', 'ROLLCALL.PORT': '80' },
      { Id: 'c2' },
    ),
  )
  await states().toEqual(['c1 ready', 'c2 ready'])
})

describe('a container in the network of another one', () => {
  const sidecar = (Id: string, owner: string) =>
    containerWith(WEB, {
      Id,
      HostConfig: { NetworkMode: `container:${owner}` },
      NetworkSettings: { Networks: {} },
    })
  const addressOf = (registry: Registry, id: string) =>
    expect.poll(() => registry.services().find(({ metadata }) => metadata['containerId'] === id)?.address)

  test('follows its address, also through a third container and without labels there', async () => {
    const { engine, registry, problems } = await setUp()
    engine.set(sidecar('near', 'plain'), 'start')
    engine.set(sidecar('far', 'near'), 'start')
    for (const id of ['near', 'far']) await addressOf(registry, id).toBe('172.17.0.2:80')
    const NetworkSettings = { Networks: { other: { IPAddress: '10.9.9.9' } } }
    engine.set(containerWith({}, { Id: 'plain', NetworkSettings }), 'connect')
    for (const id of ['near', 'far']) await addressOf(registry, id).toBe('10.9.9.9:80')
    expect(problems).toEqual([])
  })

  test('has the address of the host if that one has', async () => {
    const { engine, registry } = await setUp({ publishedHost: 'host.example' })
    engine.set(containerWith({}, { Id: 'plain', HostConfig: { NetworkMode: 'host' } }))
    engine.set(sidecar('near', 'plain'), 'start')
    await addressOf(registry, 'near').toBe('host.example:80')
  })

  test('ends with that one, and says why', async () => {
    const { engine, states, problems } = await setUp()
    engine.set(sidecar('near', 'plain'), 'start')
    await states().toEqual(['c1 ready', 'near ready'])
    engine.set(containerWith({}, { Id: 'plain', State: { Status: 'exited' } }), 'die')
    await states().toEqual(['c1 ready'])
    expect(problems).toEqual([expect.stringContaining('network of the container plain, which has stopped')])
  })
})

describe('a stall of this process', () => {
  test('ends no lease', async () => {
    const jump = freezeTime()
    const { registry } = await setUp({ leaseMs: 400 })
    const [before] = registry.services()
    jump(600)
    jump(20)
    expect(registry.services()).toEqual([before])
  })

  test('does not use up the time of another registrar', async () => {
    const registry = await localRegistry()
    const offer = new Offer(registry, readServices(containerWith(WEB), false, {}).services[0]!, LONG_MS)
    const registered = (): number => {
      offer.reconcile(300)
      return registry.registrations().length
    }
    registered()
    stall(400)
    await sleep(20)
    expect(registered()).toBe(0)
    await expect.poll(registered).toBe(1)
  })
})

test('a node that is full is a problem, and the process goes on', async () => {
  const registry = await localRegistry({ maxEntriesPerNode: 1 })
  using monitor = new Monitor()
  registry.tracker.track(monitor, 'room', 'ada', null)
  const { connected, problems } = follow(registry, { engine: await new FakeEngine().listen() })
  await connected
  expect(problems).toEqual([expect.stringContaining('cannot learn of this one')])
})

test('a shutdown drains the containers, registers none again, and ends the connection', async () => {
  const { engine, registry } = await setUp({ leaseMs: 400 })
  const seen: string[] = []
  registry.on('service_up', () => seen.push('up')).on('service_down', ({ reason }) => seen.push(reason))
  // As a proxy with a running request does, it keeps the registry open for several ticks of the registrar.
  registry.attach({ drain: () => sleep(300), close: () => Promise.resolve() })
  await registry.shutdown({ graceMs: 50 })
  expect(seen).toEqual(['drained'])
  await expect.poll(() => engine.streamCount).toBe(0)
})

test('a container that starts during a shutdown is not registered', async () => {
  const { engine, registry } = await setUp({ leaseMs: 400 })
  const seen: string[] = []
  registry.on('service_up', () => seen.push('up')).on('service_down', ({ reason }) => seen.push(reason))
  const stopped = registry.shutdown({ settleMs: 0, graceMs: 1_000 })
  engine.set(containerWith(WEB, { Id: 'late' }), 'start')
  await stopped
  expect(seen).toEqual(['drained'])
})

test('a probe decides whether the container is ready', async () => {
  const { engine, states } = await setUp()
  const { handle } = await addServer(await localRegistry(), ({ url }, response) =>
    response.writeHead(url === '/up' ? 200 : 500).end(),
  )
  const labels = { ...WEB, 'rollcall.port': handle.instance.address?.split(':')[1] ?? '' }
  const NetworkSettings = { Networks: { bridge: { IPAddress: '127.0.0.1' } } }
  for (const probe of ['/up', '/down', 'tcp'])
    engine.set(
      containerWith({ ...labels, 'rollcall.probe': probe }, { Id: probe.replace('/', ''), NetworkSettings }),
      'start',
    )
  await states().toEqual([
    'c1 ready',
    expect.stringMatching(/^down (starting|unready)$/),
    'tcp ready',
    'up ready',
  ])
})

test('a registry follows an engine only once at a time', async () => {
  const { registry, registrar, address } = await setUp()
  expect(() => follow(registry, { engine: address })).toThrow('another registrar of this registry follows it')
  registrar.close()
  await follow(registry, { engine: address }).connected
  registrar.close()
  expect(() => follow(registry, { engine: address })).toThrow('another registrar')
})

test('of two registrars at one engine, one registers each container, and the other takes over', async () => {
  const engine = new FakeEngine()
  engine.set(containerWith(WEB))
  const address = await engine.listen()
  const one = await openRegistry()
  const registries = [one, await openRegistry(one.addresses)].sort((a, b) =>
    a.tracker.id < b.tracker.id ? -1 : 1,
  )
  const [first, second] = registries.map((registry) => follow(registry, { engine: address }))
  for (const { tracker } of registries)
    await expect.poll(() => tracker.list('rollcall/docker').length).toBe(2)
  const counts = () => registries.map((registry) => registry.registrations().length)
  await expect.poll(() => counts().sort()).toEqual([0, 1])

  const owners: string[] = []
  registries[1]!.on(
    'service_up',
    ({ instance }) => instance.metadata['containerId'] === 'c2' && owners.push(instance.node),
  )
  // Both learn of the container at the same moment.
  const held = (engine.held = [] as (() => void)[])
  engine.set(containerWith(WEB, { Id: 'c2' }), 'start')
  await expect.poll(() => held.length).toBe(2)
  for (const answer of held) answer()
  await second!.states().toEqual(['c1 ready', 'c2 ready'])
  await expect.poll(() => owners).toEqual([registries[0]!.tracker.id])
  first!.registrar.close()
  await expect.poll(counts).toEqual([0, 2])
})

describe('the address of the engine', () => {
  test.each([
    [{}, { socketPath: IS_WINDOWS ? '//./pipe/docker_engine' : '/var/run/docker.sock' }],
    [{ DOCKER_HOST: 'unix:///run/podman.sock', DOCKER_TLS_VERIFY: '1' }, { socketPath: '/run/podman.sock' }],
    [{ DOCKER_HOST: 'tcp://[::1]' }, { host: '::1', port: 2375 }],
    [{ DOCKER_HOST: 'engine:1234' }, { host: 'engine', port: 1234 }],
    [
      { DOCKER_HOST: 'tcp://engine', DOCKER_TLS: '1', DOCKER_CERT_PATH: '/nowhere' },
      { host: 'engine', port: 2375, rejectUnauthorized: false },
    ],
    [
      { DOCKER_TLS: '1', DOCKER_CERT_PATH: '/nowhere' },
      { host: 'localhost', port: 2376, rejectUnauthorized: false },
    ],
    [{ DOCKER_HOST: ' tcp://engine:/ ' }, { host: 'engine', port: 2375 }],
    [{ DOCKER_HOST: 'unix://' }, { socketPath: '/var/run/docker.sock' }],
    [{ DOCKER_HOST: 'npipe://' }, { socketPath: '//./pipe/docker_engine' }],
  ])('%j is %j', (env, options) => {
    expect(readEngineAddress({ env }).options).toEqual(options)
  })

  test.each([
    [{ engine: 'ssh://me@host' }, 'ROLLCALL_INVALID_ADDRESS'],
    [{ engine: '/run/podman.sock' }, 'ROLLCALL_INVALID_ADDRESS'],
    [{ engine: 'run/podman.sock' }, 'ROLLCALL_INVALID_ADDRESS'],
    [{ engine: 'tcp://h/docker?a=1' }, 'ROLLCALL_INVALID_ADDRESS'],
    [{ engine: 'tcp://h:65536' }, 'ROLLCALL_INVALID_ADDRESS'],
    [
      { engine: 'tcp://h', env: { DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/nowhere' } },
      'ROLLCALL_CONFIG_FILE',
    ],
    [{ publishedHost: 'a b' }, 'ROLLCALL_INVALID_ARGUMENT'],
    [{ lease: 1 }, 'ROLLCALL_INVALID_ARGUMENT'],
  ])('%j throws %s', async (options, code) => {
    const registry = await localRegistry()
    expect(() => createRegistrar(registry, options as never)).toThrow(
      expect.objectContaining({ code }) as Error,
    )
  })

  test.each([
    ['/', ''],
    ['/engines/a/', '/engines/a'],
    ['//a b/../c d', '/c%20d'],
  ])('with the path %s, each request begins with "%s"', async (path, prefix) => {
    const engine = new FakeEngine()
    engine.prefix = prefix
    engine.set(containerWith(WEB, { Id: 'c1' }))
    const DOCKER_HOST = (await engine.listen()) + path
    await follow(await openRegistry(), { env: { DOCKER_HOST } })
      .states()
      .toEqual(['c1 ready'])
    expect(engine.requests.slice(0, 2)).toEqual([`GET ${prefix}/_ping`, `GET ${prefix}/v1.41/info`])
  })

  test('an engine that is not there is a problem, not an error', async () => {
    const { problems } = follow(await openRegistry(), { engine: 'unix:///nowhere.sock' })
    await expect
      .poll(() => problems)
      .toEqual([
        expect.stringMatching(/^ROLLCALL_DOCKER_ENGINE The engine at unix:\/\/\/nowhere.sock .*ENOENT/),
      ])
  })

  test('with DOCKER_TLS_VERIFY, both sides check a certificate', async () => {
    const [{ folder, cert, key }, { folder: other }] = [await makeCertificate(), await makeCertificate()]
    const DOCKER_HOST = await new FakeEngine().listen(
      createServer({ cert, key, ca: cert, requestCert: true }),
    )
    const registry = await openRegistry()
    const followWith = (DOCKER_CERT_PATH: string) =>
      follow(registry, { env: { DOCKER_HOST, DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH } })
    const { registrar, connected } = followWith(folder)
    await connected
    registrar.close()
    const { problems } = followWith(other)
    await expect.poll(() => problems).toEqual([expect.stringContaining('certificate')])
  })
})
