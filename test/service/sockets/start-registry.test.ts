import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { startRegistry } from '../../../src/service/index.ts'
import { MemoryNetwork, memoryTransport, VirtualClock } from '../../../src/testing/index.ts'
import { runCommand } from '../../cli/run-command.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'
import { keptLog } from '../../support/kept-log.ts'

const SECRET = 'a secret of this test'
let folder = ''
let stderr = vi.fn()

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'start-'))
  vi.stubEnv('XDG_RUNTIME_DIR', folder).stubEnv('ROLLCALL_CLUSTER', CLUSTER)
  stderr = vi.spyOn(console, 'error').mockReturnValue()
  // Unlike `afterEach`, this runs after the registries have closed.
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    vi.restoreAllMocks()
    await rm(folder, { recursive: true, maxRetries: 5 })
  })
})

async function closing(starting) {
  const node = await starting
  onTestFinished(() => node.close())
  return node
}
const start = (options?) => closing(startRegistry(options))
const sockets = async () =>
  (await readdir(folder, { recursive: true })).filter((name) => name.endsWith('.sock'))
const listeners = () => ['SIGTERM', 'SIGINT'].map((signal) => process.listenerCount(signal))

/** The versions that get calls, while a new one has one instance of four. */
function versionsCalled(registry, method = 'acquire') {
  for (const version of ['1.0.0', '1.0.0', '1.0.0', '1.1.0']) registry.register({ name: 'Billing', version })
  return new Set(Array.from({ length: 8 }, () => registry[method]('Billing').service.version)).size
}

test('the defaults', async () => {
  const before = listeners()
  const after = vi.fn()
  const registry = await start({ after })
  expect(registry.tracker.name).toMatch(new RegExp(`^[\\w.-]+-[a-z\\d]{5}@${hostname()}$`))
  expect([versionsCalled(registry), versionsCalled(registry, 'lookup')]).toEqual([2, 1])
  await expect.poll(sockets).toHaveLength(1)
  expect(listeners()).toEqual(before.map((count) => count + 1))
  await registry.close()
  await expect.poll(() => after).toHaveBeenCalledOnce()
  await expect.poll(sockets).toEqual([])
  expect([listeners(), stderr.mock.calls]).toEqual([before, []])
})

test('it resolves in the turn in which the node has started, so no event is missed', async () => {
  const transport = memoryTransport(new MemoryNetwork())
  const startTransport = transport.start.bind(transport)
  let hasTurnEnded = false
  transport.start = async (events) => {
    await startTransport(events)
    setImmediate(() => (hasTurnEnded = true))
  }
  const registry = await start({ env: false, transport })
  expect(hasTurnEnded).toBe(false)
  await expect.poll(sockets).toHaveLength(1)
  await registry.shutdown()
})

describe('a shutdown that the program starts', () => {
  test('has the times of startRegistry, and waits for its after', async () => {
    const order = []
    const after = () => setTimeout(50).then(() => order.push('after'))
    const registry = await start({ after, graceMs: 20 })
    registry.register({ name: 'Billing', version: '1.0.0' })
    const began = performance.now()
    await registry.shutdown({ after: () => order.push('own') })
    expect([order, stderr.mock.calls]).toEqual([['own', 'after'], []])
    expect(performance.now() - began).toBeLessThan(9_000)
  })

  test('settles as long as startRegistry says, unless it has a time of its own', async () => {
    const until = vi.fn(() => performance.now())
    const registry = await start({ settleMs: 1_300 })
    const began = performance.now()
    await registry.shutdown({ until })
    expect(until.mock.results[0].value - began).toBeGreaterThan(1_200)
    await (await start({ settleMs: 6e6, graceMs: 6e6 })).shutdown({ settleMs: 0, until })
    expect(until).toHaveBeenCalledTimes(2)
  })

  test('with a graceMs of its own has the settleMs of startRegistry, up to half of that graceMs', async () => {
    const until = vi.fn(() => performance.now())
    await (await start({ settleMs: 6e6, graceMs: 6e6 })).shutdown({ graceMs: 1_000, until })
    expect(until).toHaveBeenCalledOnce()
    const registry = await start({ settleMs: 1_300 })
    const began = performance.now()
    await registry.shutdown({ graceMs: 30_000, until })
    expect(until.mock.results[1].value - began).toBeGreaterThan(1_200)
  })

  test('with a further signal also waits for after, and then ends the process', async () => {
    const order = []
    vi.spyOn(process, 'exit').mockReturnValue()
    onTestFinished(() => void (process.exitCode = undefined))
    vi.spyOn(process, 'kill').mockImplementation((_, signal) => order.push(signal) > 0)
    const after = () => setTimeout(50).then(() => order.push('after'))
    const registry = await start({ after, settleMs: 0 })
    void registry.shutdown({ signals: ['SIGHUP'] }).then(() => order.push('resolved'))
    process.emit('SIGHUP', 'SIGHUP')
    await expect.poll(() => order).toEqual(['after', 'resolved', 'SIGHUP'])
  })

  test.each([
    [0, undefined, 10],
    [30_000, 5_000, 30],
    [20_000, 40_000, 40],
  ])(
    'with graceMs %i and %s gives up on an after that waits for it at %i s',
    async (graceMs, own, seconds) => {
      const { logger, warnings } = keptLog()
      const clock = new VirtualClock()
      const transport = memoryTransport(new MemoryNetwork({ clock }))
      const after = vi.fn(() => finished)
      const registry = await start({ env: false, console: false, transport, clock, logger, graceMs, after })
      const finished = registry.shutdown({ graceMs: own })
      while (after.mock.calls.length === 0) await clock.advance(10)
      await clock.advance(seconds * 1_000 - 100)
      expect(warnings).toEqual([])
      await clock.advance(200)
      await finished
      expect(warnings).toEqual([
        expect.stringContaining(
          `within ${seconds} s, so shutdown() or close() stops waiting. If it closes your app`,
        ),
      ])
    },
  )

  test('may be repeated by after', async () => {
    const after = vi.fn(() => registry.shutdown())
    const registry = await start({ after })
    await registry.shutdown()
    expect(after).toHaveResolvedTimes(1)
  })
})

test.each(['close', 'shutdown'])('a start just after %s has its console', async (method) => {
  for (let round = 0; round < 5; round++) {
    const options = () => ({ env: false, transport: memoryTransport(new MemoryNetwork()) })
    await (await start(options()))[method]()
    const registry = await start(options())
    await expect
      .poll(() => runCommand(['nodes', '--socket', registry.tracker.name]))
      .toMatchObject({ code: 0 })
    await registry.shutdown()
  }
  expect(stderr.mock.calls).toEqual([])
})

test('each default can be turned off', async () => {
  vi.stubEnv('ROLLCALL_PROFILE', 'wrong')
  const before = listeners()
  const registry = await start({
    env: false,
    name: 'mine',
    safeRollouts: false,
    console: false,
    signals: false,
    logger: false,
  })
  expect([registry.tracker.name, versionsCalled(registry), await sockets(), listeners()]).toEqual([
    'mine',
    1,
    [],
    before,
  ])
})

test('nodes of one process get different names, which begin with the script', async () => {
  vi.stubEnv('pm_exec_path', '/srv/Zahlung über/pay me.mjs')
  const [a, b] = [await start({ console: false }), await start({ console: false })]
  expect(a.tracker.name).toMatch(/^pay-me-\w{5}@/)
  expect(a.tracker.name).not.toBe(b.tracker.name)
})

test('options win over variables, and variables over defaults', async () => {
  const env = {
    ROLLCALL_NAME: 'variable',
    ROLLCALL_ZONE: 'variable',
    ROLLCALL_SAFE_ROLLOUTS: 'false',
    ROLLCALL_PROFILE: 'wrong',
    ROLLCALL_SECRET: '',
  }
  const registry = await start({ env, name: undefined, zone: 'option', profile: 'lan', secret: SECRET })
  expect(registry.nodes()[0]).toMatchObject({ name: 'variable', zone: 'option' })
  expect(versionsCalled(registry)).toBe(1)
})

test('a console that cannot open is one warning on stderr', async () => {
  vi.stubEnv('XDG_RUNTIME_DIR', join(folder, 'missing'))
  expect((await start()).closed).toBe(false)
  await expect
    .poll(() => stderr.mock.calls)
    .toEqual([['rollcall: %s', expect.stringMatching(/without a console.*missing/)]])
})

test.each([
  [null, 'must be an object'],
  [{ env: 'prod' }, 'env must be an object or false'],
  [{ secret: undefined }, 'secret is undefined'],
  [{ signals: false, graceMs: 1 }, 'graceMs must be passed to your own call'],
  [{ signals: ['SIGTREM'] }, 'signals'],
  [{ graceMs: -1 }, 'graceMs is -1'],
  [{ console: { pth: 'a' } }, 'no option "pth"'],
  [{ allowAnyone: 'yes' }, 'allowAnyone must be true or false'],
  [{ lisen: '' }, 'no option "lisen"'],
])('%j leaves nothing behind', async (options, message) => {
  const [before, listen] = [listeners(), `127.0.0.1:${await freePort()}`]
  await expect(startRegistry(options && { listen, ...options })).rejects.toThrow(message)
  expect([await sockets(), listeners()]).toEqual([[], before])
  await start({ listen })
})

describe('a node that other hosts can join', () => {
  test('is refused, also by a variable', async () => {
    vi.stubEnv('ROLLCALL_LISTEN', '127.0.0.1:0,0.0.0.0:0')
    await expect(startRegistry()).rejects.toMatchObject({
      code: 'ROLLCALL_INVALID_OPTION',
      message: expect.stringMatching(/0\.0\.0\.0:0 without a secret.*allowAnyone/),
    })
  })

  test.each([{ secret: SECRET }, { allow: [] }, { allowAnyone: true }, { env: { ROLLCALL_SECRET: SECRET } }])(
    'starts quietly with %j',
    async (options) => {
      await start({ listen: '0.0.0.0:0', ...options })
      expect(stderr).not.toHaveBeenCalled()
    },
  )
})

test('a seed that comes up late causes no warning, and one that stays away does', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const registry = await start({ join: [address, '127.0.0.1:1'] })
  await expect.poll(() => registry.diagnostics().seeds[0].lastFailure).not.toBeNull()
  await start({ listen: address, console: false })
  await expect.poll(() => stderr.mock.calls, { timeout: 60_000 }).not.toEqual([])
  expect(stderr.mock.calls).toEqual([
    ['rollcall: %s', expect.stringMatching(/^cannot connect to 127\.0\.0\.1:1: .*firewall/)],
  ])
})
