import { expect, onTestFinished, test } from 'vitest'
import { thisMachine } from '../../src/base/machine.ts'
import { readEngineAddress } from '../../src/docker/engine-address.ts'
import { Engine } from '../../src/docker/engine.ts'
import { readServices } from '../../src/docker/labels.ts'
import { maxStoppingMs } from '../../src/docker/stop-signal.ts'
import { followContainers, Watcher } from '../docker/container-life.ts'
import { RealEngine, whyNoEngine, type EngineKind } from '../docker/real-engine.ts'
import { mustSkip } from '../support/programs.ts'

async function startEngine(
  kind: EngineKind,
  skip: (condition: boolean) => void,
  env = process.env,
): Promise<RealEngine> {
  skip(mustSkip(`a test with ${kind} is skipped`, whyNoEngine(kind)))
  const engine = await RealEngine.start(kind, env)
  onTestFinished(() => engine[Symbol.asyncDispose]())
  return engine
}

test.for(['docker', 'podman'] as const)(
  'a registrar follows the containers of %s through all faults',
  async (kind, { skip }) => {
    await followContainers(await startEngine(kind, skip), 4)
  },
)

test.for(['docker', 'podman'] as const)(
  'the default network of %s is a bridge of this machine',
  async (kind, { skip, signal }) => {
    const engine = await startEngine(kind, skip)
    const api = new Engine(readEngineAddress({ engine: engine.address, env: {} }), 60_000)
    await api.connect(signal)
    await engine.startWeb('web')
    const { services } = readServices((await api.inspect('web', signal))!, false, {})
    expect(services[0]?.definition.metadata).toMatchObject({ containerBridge: thisMachine() })
  },
)

test('the health check and the stop signal of Docker set the state, and a wrong label gives a line', async ({
  skip,
}) => {
  const engine = await startEngine('docker', skip)
  const watcher = await Watcher.open(engine)
  onTestFinished(() => watcher[Symbol.asyncDispose]())
  const registrar = await watcher.addRegistrar('only')
  const states = new Map<string, string>()
  const sees = (state: string) => watcher.sees(states.set('web', state))
  await engine.startWeb('web', `--health-cmd '[ -e /up ]' --health-interval 500ms --health-start-period 10m`)
  await sees('starting')
  await engine.run(`docker exec web sh -c ': >/up'`)
  await sees('ready')
  // The first process of a container ignores this signal, unless it handles it.
  await engine.run('docker kill -s TERM web')
  await sees('draining')
  const spellings = ['SIGRTMIN+3', 'sigint', '10']
  for (const [index, signal] of spellings.entries()) {
    await engine.startWeb(`web${index}`, `--stop-signal ${signal}`)
    states.set(`web${index}`, 'ready')
  }
  await watcher.sees(states)
  for (const index of spellings.keys()) {
    await engine.run(`docker stop -t 600 web${index} >/dev/null 2>&1 & true`)
    states.set(`web${index}`, 'draining')
  }
  await watcher.sees(states)
  await engine.startWeb('wrong', '-l rollcall.weight=much')
  expect((await registrar.waitFor('problem')).text).toBe(
    'Container wrong: The label rollcall.weight is "much": must be a number, 0 or more',
  )
})

test.for(['docker', 'podman'] as const)(
  'a container of %s in the network of another one has its address',
  async (kind, { skip }) => {
    const engine = await startEngine(kind, skip)
    const watcher = await Watcher.open(engine)
    onTestFinished(() => watcher[Symbol.asyncDispose]())
    await watcher.addRegistrar('only')
    const address = () => expect.poll(() => watcher.instanceOf('web')?.address, { timeout: 45_000 })
    const ownerAddress = async () =>
      `${await engine.run(`docker inspect -f '{{.NetworkSettings.IPAddress}}' owner`)}:80`
    await engine.run('docker run -d --name owner busybox sleep 600')
    await engine.startWeb('web', '--network container:owner')
    await address().toBe(await ownerAddress())
    await engine.run('docker restart -t 0 owner')
    await address().toBeUndefined()
    await engine.run('docker restart -t 0 web')
    await address().toBe(await ownerAddress())
    // Podman removes the owner only after its users.
    await engine.run('docker kill web; docker rm web')
  },
)

test('the health check of Podman sets the state', async ({ skip }) => {
  const engine = await startEngine('podman', skip)
  const watcher = await Watcher.open(engine)
  onTestFinished(() => watcher[Symbol.asyncDispose]())
  await watcher.addRegistrar('only')
  await engine.startWeb('web', `--health-cmd '[ -e /up ]' --health-retries 1`)
  // Podman leaves the timer of the check to systemd, which does not run here.
  const check = `podman --url ${engine.address} healthcheck run web || true`
  await engine.run(check)
  await watcher.sees(new Map([['web', 'unready']]))
  await engine.run(`docker exec web sh -c ': >/up'; ${check}`)
  await watcher.sees(new Map([['web', 'ready']]))
})

test('the rules for addresses, one-offs and stop timeouts fit the answers of Docker', async ({
  skip,
  signal,
}) => {
  const engine = await startEngine('docker', skip)
  const api = new Engine(readEngineAddress({ engine: engine.address, env: {} }), 60_000)
  const inspect = async (name: string) => (await api.inspect(name, signal))!
  const addresses = async (name: string) =>
    readServices(await inspect(name), false, { publishedHost: 'host.example' }).services.map(
      ({ definition }) => definition.address,
    )

  await engine.startWeb('ports', '-l rollcall.address=published -p 127.0.0.1:3000:80 -p 3002:80 -p 3001:80')
  expect(await addresses('ports')).toEqual(['host.example:3001'])
  await engine.startWeb('host', '-l rollcall.address=published --network host --stop-timeout 300')
  expect(await addresses('host')).toEqual(['host.example:80'])
  expect(maxStoppingMs(await inspect('host'))).toBe(420_000)
  await engine.startWeb('job', '-l com.docker.compose.oneoff=True --stop-timeout -1')
  expect(await addresses('job')).toEqual([])
  expect(maxStoppingMs(await inspect('job'))).toBe(Infinity)

  await engine.startWeb('by-id', '--network $(docker network create --subnet 10.9.0.0/24 shop)')
  await engine.run('docker network connect bridge by-id')
  expect(await addresses('by-id')).toEqual(['10.9.0.2:80'])
  await engine.startWeb('task', '--network $(docker network create ingress)')
  await engine.run('docker network connect shop task')
  expect(await addresses('task')).toEqual(['10.9.0.3:80'])
})

test('a task of Swarm drains until it ends, and has no address in a renamed ingress network', async ({
  skip,
  signal,
}) => {
  const engine = await startEngine('docker', skip, { ...process.env, LIVE_RESTORE: 'false' })
  await engine.run('docker swarm init --advertise-addr 127.0.0.1; echo y | docker network rm ingress')
  await engine.run('until docker network create -d overlay --ingress mesh; do sleep 0.2; done')
  await engine.run('docker network create -d overlay --subnet 10.9.0.0/24 shop')
  const labels = ['name=web', 'version=1.0.0', 'port=80'].map(
    (label) => `--container-label rollcall.${label}`,
  )
  const flags = '--detach --no-resolve-image --stop-grace-period 5m --network shop -p 8080:80'
  await engine.run(`docker service create ${flags} ${labels.join(' ')} busybox httpd -f`)
  const id = await engine.run('until docker ps --quiet --no-trunc | grep .; do sleep 0.2; done')
  const api = new Engine(readEngineAddress({ engine: engine.address, env: {} }), 60_000)
  const task = (await api.inspect(id, signal))!
  expect(readServices(task, false, {}).services[0]?.definition.address).toMatch(/^10\.9\.0\./)
  expect(maxStoppingMs(task)).toBe(Infinity)
})
