import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { makeFolder } from '../../console/fixtures.ts'
import { COMMAND, spawnCommand, start } from '../../console/processes.ts'
import { addServer } from '../../calls/http/servers.ts'
import { freePort } from '../../support/free-port.ts'
import { waitFor } from '../../support/wait-for.ts'
import { onUnix } from '../../support/systems.ts'

async function fileWith(text: string): Promise<string> {
  const path = join(await makeFolder(), 'file.json')
  await writeFile(path, text)
  return path
}

const statusAt = (port: number, path: string) =>
  fetch(`http://127.0.0.1:${port}${path}`).then(
    ({ status }) => status,
    () => 'refused',
  )

onUnix('signals')(
  'the proxy serves its routes and metrics, reads the routes again at SIGHUP, and drains at SIGTERM',
  async () => {
    const registry = await createRegistry({ cluster: CLUSTER })
    onTestFinished(() => registry.close())
    const held: ServerResponse[] = []
    await addServer(registry, ({ url }, response) =>
      url === '/b/slow' ? held.push(response) : response.end(),
    )
    const routes = await fileWith('[{ "path": "/a", "service": "Web" }]')
    const flags = [
      '--routes',
      routes,
      '--port',
      '0',
      '--http-port',
      '0',
      '--cluster',
      CLUSTER,
      '--join',
      registry.addresses[0]!,
    ]
    const run = spawnCommand(['proxy', '--json', ...flags])
    await waitFor(() => expect(run.out()).toContain('\n'))
    const { proxy, url } = JSON.parse(run.out()) as { proxy: string; url: string }
    const statusOf = async (path: string) => (await fetch(proxy + path)).status
    await expect.poll(() => statusOf('/a')).toBe(200)
    expect(await (await fetch(`${url}/metrics`)).text()).toContain(
      'rollcall_proxy_requests_total{route="/a",status="200"} 1',
    )

    const reload = async (text: string, line: string): Promise<void> => {
      await writeFile(routes, text)
      run.child.kill('SIGHUP')
      await waitFor(() => expect(run.errors()).toContain(line))
    }
    await reload(
      '[{ "path": "b", "service": "Web" }]',
      'The routes stay as they were: routes[0]: The option path',
    )
    expect(await statusOf('/a')).toBe(200)
    const byKey = '{ "path": "/docs", "service": "Web", "balance": "owner", "keySegment": "1" }'
    await reload(
      `[{ "path": "/b", "service": "Web" }, ${byKey}, { "service": "Nobody" }]`,
      'The routes were read again',
    )
    expect([await statusOf('/docs/plan'), await statusOf('/docs')]).toEqual([200, 400])
    expect(await statusOf('/a')).toBe(503)
    await waitFor(() => expect(run.errors()).toContain('ROLLCALL_CALL_NOSERVICE'))

    const slow = statusOf('/b/slow')
    await expect.poll(() => held.length).toBe(1)
    const health = () =>
      Promise.all(['/readyz', '/healthz'].map(async (path) => (await fetch(url + path)).status))
    expect(await health()).toEqual([200, 200])
    run.child.kill('SIGTERM')
    await expect.poll(() => statusOf('/b').catch(() => 'refused')).toBe('refused')
    expect(await health()).toEqual([503, 200])
    held[0]?.end()
    expect([await slow, await run.code]).toEqual([200, EXIT.ok])
  },
)

onUnix('Unix shell').for([
  ['is on a full disk', 'exec "$@" >/dev/full', 'ENOSPC'],
  ['is closed', 'exec "$@"', 'EPIPE'],
])('an agent whose output %s warns, and runs', async ([, shell, code], { skip }) => {
  skip(code === 'ENOSPC' && !existsSync('/dev/full'), 'this system has no /dev/full')
  const port = await freePort()
  const run = start('sh', [
    '-c',
    shell,
    'sh',
    process.execPath,
    ...COMMAND,
    'agent',
    '--http-port',
    String(port),
  ])
  run.child.stdout?.destroy()
  await waitFor(() => expect(run.errors()).toMatch(new RegExp(`warn .*"ready".*${code}`)))
  expect(await statusAt(port, '/readyz')).toBe(200)
  run.child.kill('SIGTERM')
  expect(await run.code).toBe(EXIT.ok)
})

test('when /readyz first answers, the proxy and the console are open', async () => {
  const [port, httpPort] = [await freePort(), await freePort()]
  const routes = await fileWith('[{ "path": "/a", "service": "Web" }]')
  const socket = join(await makeFolder(), 'console')
  spawnCommand(
    `proxy --port ${port} --http-port ${httpPort}`.split(' ').concat('--routes', routes, '--console', socket),
  )
  await expect.poll(() => statusAt(httpPort, '/readyz'), { interval: 1 }).toBe(200)
  expect([existsSync(socket), await statusAt(port, '/b')]).toEqual([true, 404])
})

test.each([
  ['no routes', '{}', 'the proxy needs --routes'],
  [
    'a wrong route',
    '{ "proxy": { "routes": [{ "service": "Web", "pth": "/" }] } }',
    'routes[0]: there is no option "pth"',
  ],
])('with %s, the proxy ends and says why', async (_, config, message) => {
  const run = spawnCommand(['proxy', '--port', '0', '--config', await fileWith(config)])
  expect([await run.code, run.errors()]).toEqual([EXIT.failed, expect.stringContaining(message)])
})

onUnix('signals')('a registrar without an engine says so, and runs until SIGTERM', async () => {
  const run = spawnCommand(['docker', '--cluster', CLUSTER], { DOCKER_HOST: 'unix:///nowhere.sock' })
  await waitFor(() =>
    expect(run.errors()).toContain('warn The engine at unix:///nowhere.sock is out of reach'),
  )
  expect(run.out()).toMatch(/^ready: .*\/tcp\/\d+, engine at unix:\/\/\/nowhere.sock\n$/)
  run.child.kill('SIGTERM')
  expect(await run.code).toBe(EXIT.ok)
})

onUnix('signals')('the proxy cuts a request after --grace-ms', async () => {
  const registry = await createRegistry({ cluster: CLUSTER })
  onTestFinished(() => registry.close())
  const { requests } = await addServer(registry, ({ url }, response) => url === '/slow' || response.end())
  const flags = ['--routes', await fileWith('[{ "service": "Web" }]'), '--port', '0', '--grace-ms', '300']
  const run = spawnCommand([
    'proxy',
    '--json',
    ...flags,
    '--cluster',
    CLUSTER,
    '--join',
    registry.addresses[0]!,
  ])
  await waitFor(() => expect(run.out()).toContain('\n'))
  const port = Number(new URL((JSON.parse(run.out()) as { proxy: string }).proxy).port)
  await expect.poll(() => statusAt(port, '/')).toBe(200)
  const slow = statusAt(port, '/slow')
  await expect.poll(() => requests.at(-1)?.url).toBe('/slow')
  run.child.kill('SIGTERM')
  expect(await slow).not.toBe(200)
  await waitFor(() => expect(run.errors()).toContain('graceMs (300 ms) has passed'))
})
