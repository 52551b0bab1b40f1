import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { createRegistry } from '../../../src/node/create.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { spawnCommand, withoutPackage } from '../../console/processes.ts'
import { startSidecar, TOKEN } from '../sidecar.ts'
import { freePort } from '../../support/free-port.ts'
import { startStopwatch } from '../../support/stopwatch.ts'
import { waitFor } from '../../support/wait-for.ts'

const authorization = `Bearer ${TOKEN}`

const joinFlags = (addresses: readonly string[]): string[] =>
  addresses.flatMap((address) => ['--join', address])

const put = (url: string, id: string, spec: object): Promise<Response> =>
  fetch(`${url}/v1/registrations/${id}`, {
    method: 'PUT',
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify({ leaseMs: 60_000, ...spec }),
  })

test('when the agent is ready, it prints one line with its id, addresses, URL and console, and all of them work', async () => {
  const path = join(await makeFolder(), 'c.sock')
  const { ready } = await startSidecar(['--name', 'side', '--zone', 'a', '--console', path])
  expect(ready).toMatchObject({ name: 'side', console: path, url: expect.stringMatching(/^http:/) as string })
  const { node } = (await (await fetch(`${ready.url}/v1/services`)).json()) as { node: unknown }
  expect(node).toEqual({ id: ready.node, name: 'side' })
  const nodes = spawnCommand(['nodes', '--json', '--socket', path])
  expect(await nodes.code).toBe(EXIT.ok)
  expect(JSON.parse(nodes.out())).toMatchObject([{ id: ready.node, zone: 'a', addresses: ready.addresses }])
})

test('without --json, the agent prints as plain text that it is ready', async () => {
  const run = spawnCommand(['agent', '--http-port', '0', '--name', 'side'])
  await waitFor(() => expect(run.out()).not.toBe(''))
  expect(run.out()).toMatch(
    /^ready: side \(12D3\w+\), address for other nodes \/ip4\/\S+, HTTP at http:\/\/127\.0\.0\.1:\d+\n$/,
  )
})

test('the agent joins a cluster with a secret, and logs services at level debug and problems at level warn', async () => {
  const secretFile = join(await makeFolder(), 'secret')
  const secret = 'a secret of sixteen bytes'
  await writeFile(secretFile, `${secret}\n`)
  const registry = await createRegistry({ name: 'caller', profile: 'local', secret })
  onTestFinished(() => registry.close())
  registry.register({ name: 'Orders', version: '1.2.0' })
  const { ready, errors } = await startSidecar([
    ...['--secret-file', secretFile, '--join', '127.0.0.1:1', '--log-level', 'debug'],
    ...joinFlags(registry.addresses),
  ])
  await put(ready.url, 'mail', { name: 'Mail', version: '2.0.0' })
  expect((await registry.waitFor('Mail', '2.0.0', { timeoutMs: 30_000 })).node).toBe(ready.node)
  await waitFor(() => {
    const lines = errors()
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as object)
    expect(lines).toContainEqual({
      time: expect.stringMatching(/^20\d\d-\d\d-\d\dT/) as string,
      level: 'debug',
      message: expect.stringMatching(/^Orders 1\.2\.0 became available.*\)$/) as string,
      revision: expect.any(Number) as number,
      incarnation: registry.incarnation,
    })
    expect(lines).toContainEqual(
      expect.objectContaining({
        level: 'warn',
        code: 'ROLLCALL_PEER_UNREACHABLE',
        where: '127.0.0.1:1',
      }),
    )
  })
})

test('after the agent has joined, it logs one line with the number of nodes and instances, and none per service', async () => {
  const registry = await createRegistry({ name: 'caller', profile: 'local' })
  onTestFinished(() => registry.close())
  for (let at = 0; at < 20; at += 1) registry.register({ name: `Orders${at}`, version: '1.2.0' })
  const { errors } = await startSidecar(joinFlags(registry.addresses))
  await waitFor(() => expect(errors()).toContain('has joined'))
  expect(errors()).toContain('"level":"info","message":"has joined: sees 1 other node and 20 instances"')
  expect(errors()).not.toContain('Orders')
  expect(errors().split('\n')[0]).toMatch(
    /"level":"info".*has started in the cluster rollcall at .*without a secret/,
  )
})

test('with an unreachable seed, the agent is ready, and logs why it has met no other node', async () => {
  const { ready, errors } = await startSidecar(['--join', '127.0.0.1:1'])
  expect(JSON.stringify(ready)).not.toContain('127.0.0.1:1"')
  await waitFor(() => expect(errors()).toMatch(/"no other node yet: 127\.0\.0\.1:1: [^"]*refused/i))
})

test('the agent takes its name and its secret from variables', async () => {
  const secret = 'the secret of the variable'
  const { ready } = await startSidecar([], {
    ROLLCALL_NAME: 'side',
    ROLLCALL_CLUSTER: CLUSTER,
    ROLLCALL_SECRET: secret,
  })
  const member = await createRegistry({
    cluster: CLUSTER,
    secret,
    join: ready.addresses,
    joinTimeoutMs: 30_000,
  })
  onTestFinished(() => member.close())
  await waitFor(() => expect(member.nodes().map(({ name }) => name)).toContain('side'))
})

test('the agent serves its metrics, and requires the read token for them', async () => {
  const { ready } = await startSidecar([], { ROLLCALL_READ_TOKEN: 'read-me' })
  expect((await fetch(`${ready.url}/metrics`)).status).toBe(401)
  const response = await fetch(`${ready.url}/metrics`, { headers: { authorization: 'Bearer read-me' } })
  expect(response.headers.get('content-type')).toMatch(/^text\/plain/)
  expect(await response.text()).toMatch(/^rollcall_nodes\{.*\} 1$/m)
})

test('the agent serves exemplars to a client that accepts OpenMetrics', async () => {
  const { ready } = await startSidecar()
  await fetch(`${ready.url}/v1/registrations/a`, {
    method: 'PUT',
    headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'Billing', version: '1.0.0', leaseMs: 60_000 }),
  })
  const upsWith = async (accept: string): Promise<string | undefined> => {
    const response = await fetch(`${ready.url}/metrics`, { headers: { accept } })
    return /^rollcall_instance_ups_total.*/m.exec(await response.text())?.[0]
  }
  const type = 'application/openmetrics-text;version=1.0.0'
  expect(await upsWith(`${type};q=0.5,text/plain;q=0.4`)).toMatch(/ 1 # \{revision="1",incarnation="\d+"\}/)
  for (const accept of ['*/*', `${type};q=0`])
    expect(await upsWith(accept)).toBe('rollcall_instance_ups_total 1')
})

test('without prom-client the agent runs, and /metrics says what to install', async () => {
  const { ready } = await startSidecar([], await withoutPackage('prom-client'))
  const response = await fetch(`${ready.url}/metrics`)
  expect(response.status).toBe(501)
  expect(await response.json()).toMatchObject({
    code: 'ROLLCALL_METRICS_ABSENT',
    detail: expect.stringMatching(/prom-client.*Install it/) as string,
  })
})

describe('signals', () => {
  test.each(['SIGTERM', 'SIGINT'] as const)(
    'after %s the node drains its services, leaves the cluster and ends with exit code 0',
    async (signal) => {
      const { ready, child, code } = await startSidecar()
      // An agent that waits for a CPU must not look dead.
      const options = { profile: 'local', downPeriodMs: 30_000 } as const
      const registry = await createRegistry({ ...options, join: ready.addresses })
      try {
        await put(ready.url, 'mail', { name: 'Mail', version: '2.0.0' })
        await registry.waitFor('Mail', undefined, { timeoutMs: 30_000 })
        const seen: string[] = []
        registry.on('service_changed', ({ instance: { state } }) => seen.push(state))
        registry.on('service_down', ({ reason }) => seen.push(reason))
        registry.tracker.on('node_down', ({ reason }) => seen.push(`node ${reason}`))
        const [since, elapsedMs] = [performance.now(), startStopwatch()]
        child.kill(signal)
        expect(await code).toBe(0)
        // It waits one second for the other nodes (`settleMs`), but not ten seconds for calls (`graceMs`).
        expect(performance.now() - since).toBeGreaterThan(900)
        expect(elapsedMs()).toBeLessThan(6_000)
        await waitFor(() => expect(seen).toEqual(['draining', 'drained', 'node left']))
      } finally {
        await registry.close()
      }
    },
  )

  test('a node without services ends immediately', async () => {
    const { child, code } = await startSidecar()
    const elapsedMs = startStopwatch()
    child.kill('SIGTERM')
    expect(await code).toBe(0)
    expect(elapsedMs()).toBeLessThan(900)
  })

  test('two signals at once are one stop', async () => {
    const { ready, child } = await startSidecar()
    await put(ready.url, 'mail', { name: 'Mail', version: '2.0.0' })
    const ended = once(child, 'exit')
    // The system merges equal signals that arrive together, so this test sends two different ones.
    child.kill('SIGTERM')
    child.kill('SIGINT')
    expect(await ended).toEqual([0, null])
  })
})

describe('a node that cannot start prints one line with an error code, and ends with exit code 1', () => {
  test.each([
    ['an unknown option', { nmae: 'x' }, 'ROLLCALL_INVALID_OPTION', 'there is no option "nmae"'],
    [
      'an unknown option of HTTP',
      { http: { prot: 0 } },
      'ROLLCALL_INVALID_ARGUMENT',
      'there is no option "prot"',
    ],
    ['an invalid option', { downPeriodMs: 1 }, 'ROLLCALL_INVALID_OPTION', 'downPeriodMs'],
    ['an invalid address', { join: 'nowhere' }, 'ROLLCALL_INVALID_ADDRESS', 'nowhere'],
  ])('%s', async (_, config, code, message) => {
    const path = join(await makeFolder(), 'config.json')
    await writeFile(path, JSON.stringify(config))
    const run = spawnCommand(['agent', '--config', path])
    expect([await run.code, run.out()]).toEqual([EXIT.failed, ''])
    expect(run.errors()).toMatch(new RegExp(`^rollcall: .+ \\(${code}\\)\n$`))
    expect(run.errors()).toContain(message)
  })

  test('a port that is in use, with --json', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const run = spawnCommand(['agent', '--json', '--http-port', String(port)])
    expect(await run.code).toBe(EXIT.failed)
    const { error } = JSON.parse(run.errors()) as { error: { code: string; message: string } }
    expect(error).toMatchObject({
      code: 'ROLLCALL_START_FAILED',
      message: expect.stringContaining(String(port)) as string,
    })
    server.close()
  })
})

test('when two processes have the same identity, one prints the conflict and ends with exit code 1', async () => {
  const witness = await createRegistry({ profile: 'local' })
  onTestFinished(() => witness.close())
  const other = await createRegistry({ profile: 'local', join: witness.addresses })
  onTestFinished(() => other.close())
  const identity = ['--identity-file', join(await makeFolder(), 'identity')]
  const twins = []
  for (const { addresses } of [witness, other])
    twins.push(await startSidecar([...identity, ...joinFlags(addresses)]))
  const [code, errors] = await Promise.race(
    twins.map(async (twin) => [await twin.code, twin.errors()] as const),
  )
  expect(code).toBe(EXIT.failed)
  expect(JSON.parse(errors.trimEnd().split('\n').at(-1)!)).toMatchObject({
    error: { code: 'ROLLCALL_IDENTITY_CONFLICT' },
  })
})

test('a signal ends the agent at once while it waits for the first other node', async () => {
  const config = join(await makeFolder(), 'agent.json')
  await writeFile(config, JSON.stringify({ join: `127.0.0.1:${await freePort()}`, joinTimeoutMs: 60_000 }))
  const run = spawnCommand(['agent', '--config', config, '--http-port', '0'])
  await waitFor(() => expect(run.errors()).toContain('cannot connect'))
  run.child.kill('SIGTERM')
  const elapsedMs = startStopwatch()
  expect(await run.code).toBe(EXIT.ok)
  expect(elapsedMs()).toBeLessThan(10_000)
})

test('the agent goes on and drains when nobody reads its log any more', async () => {
  const { ready, child, code } = await startSidecar(['--log-level', 'debug'])
  child.stderr!.destroy()
  await put(ready.url, 'mail', { name: 'Mail', version: '2.0.0' })
  expect((await fetch(`${ready.url}/healthz`)).status).toBe(200)
  child.kill('SIGTERM')
  expect(await code).toBe(EXIT.ok)
})

test('an agent that is closed from its console ends without an error', async () => {
  const path = join(await makeFolder(), 'c.sock')
  const { code } = await startSidecar(['--console', path])
  spawnCommand(['console', path]).type('registry.close(), 0\n')
  expect(await code).toBe(EXIT.ok)
})
