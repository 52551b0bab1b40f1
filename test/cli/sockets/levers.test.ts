import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { ReplCommands } from '../../../src/console/server/repl-commands.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { createRegistry } from '../../../src/index.ts'
import type { Lever } from '../../../src/registry/api/levers.ts'
import { inspect } from 'node:util'
import { CLUSTER } from '../../support/cluster-name.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'
import { linesOf, runCommand } from '../run-command.ts'
import { startSidecar } from '../sidecar.ts'
import { onUnix } from '../../support/systems.ts'

const TERMS = '--reason test --for 15m'

/** Starts an administrator with a console. `run` takes a command line. */
async function open() {
  const registry = await startRegistry()
  registry.reload({ administrators: [registry.tracker.id] })
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  return { registry, run: (line: string) => runCommand([...line.split(' '), '--socket', path]) }
}

test.each([
  ['freeze --scope node', { scope: 'node' }, 'lookups keep their present state'],
  ['ignore-probe --service A --probe liveness', { probe: 'liveness' }, 'A ignores its probe liveness'],
  ['out-of-service --service A --version 1.0.0 --node b', { node: 'b' }, 'A 1.0.0 on b is out of service'],
  ['out-of-service --instance b/1/2', { instance: 'b/1/2' }, 'instance b/1/2 is out of service'],
  [
    'add-instance --service A --version 1.0.0 --address h:1 --zone z',
    { zone: 'z' },
    'A 1.0.0 has an instance at h:1',
  ],
  ['shift --zone z --percent 2.5', { percent: 2.5 }, 'zone z gets 2.5 % of every service'],
  [
    'limit-removal --service A --max-share 0.29 --window 1.5m',
    { windowMs: 90_000 },
    'A loses at most 29 % in 90 s',
  ],
])('lever %s: is pulled, listed and released', async (line, fields, effect) => {
  const { registry, run } = await open()
  const lever = JSON.parse((await run(`lever ${line} ${TERMS} --json`)).out) as Lever
  expect(registry.levers.list()).toMatchObject([{ id: lever.id, reason: 'test', forMs: 900_000, ...fields }])
  expect(linesOf((await run('levers')).out).map((row) => row.split(/ {2,}/))).toEqual([
    ['id', 'scope', 'by', 'left', 'reason', 'effect'],
    [lever.id, lever.scope, 'billing-1', expect.stringMatching(/^1\d min$/), 'test', effect],
  ])
  expect(linesOf((await run(`lever release ${lever.id}`)).out).at(-1)).toBe('released')
  expect(await run('levers')).toEqual({ code: EXIT.ok, out: '(no levers)\n', errors: '' })
})

test.each([
  ['lever freeze --for 1m', EXIT.usage, "required option '--reason <text>'"],
  ['lever freeze --reason test', EXIT.usage, "required option '--for <duration>'"],
  ['lever freeze --reason test --for 60', EXIT.usage, 'with the unit ms, s, m or h'],
  ['lever freeze --reason test --for 25h', EXIT.usage, 'forMs is 90000000'],
  [`lever freeze --service A ${TERMS}`, EXIT.usage, "unknown option '--service'"],
  [`lever out-of-service ${TERMS}`, EXIT.usage, 'needs service, instance or node'],
  [`lever unfreeze ${TERMS}`, EXIT.usage, 'lever needs one of freeze, ignore-probe'],
  [`lever out-of-service --service A --version 1.0.0,latest ${TERMS}`, EXIT.usage, 'version is "latest"'],
  [`lever out-of-service --node a, ${TERMS}`, EXIT.usage, '"a," has an empty item'],
  [`lever shift --zone a,b --percent 30 ${TERMS}`, EXIT.usage, 'only with --percent 0'],
  ['lever release 0000000a', EXIT.failed, 'ROLLCALL_LEVER_UNKNOWN'],
])('%s fails with one line', async (line, code, message) => {
  const { registry, run } = await open()
  const result = await run(line)
  expect([result.code, linesOf(result.errors)]).toEqual([code, [expect.stringContaining(message)]])
  expect(registry.levers.list()).toEqual([])
})

test.each([
  ['out-of-service --service A --service B', ['C', 'D,E']],
  ['out-of-service --service A,B --service A', ['C', 'D,E']],
  ['out-of-service --service D,E', ['A', 'B', 'C']],
  ['out-of-service --service A,C --version 1.0.0 --node billing-1', ['B', 'D,E']],
])('lever %s leaves %j', async (line, left) => {
  const { registry, run } = await open()
  const names = ['A', 'B', 'C', 'D,E']
  for (const name of names) registry.register({ name, version: '1.0.0' })
  const ready = (): string[] => names.filter((name) => registry.lookup(name).ok)
  const { code, out, errors } = await run(`lever ${line} ${TERMS} --json`)
  expect([code, errors, ready()]).toEqual([EXIT.ok, '', left])
  const ids = linesOf(out).map((each) => (JSON.parse(each) as Lever).id)
  expect(ids).toHaveLength(names.length - left.length)
  expect((await run(`lever release 0000000a ${ids.join()}`)).code).toBe(EXIT.failed)
  expect(ready()).toEqual(names)
})

test.each([
  ['add-instance --service A --version 1.0.0 --address h:1,h:2', 'address', ['h:1', 'h:2']],
  ['add-instance --service A --version 1.0.0 --address http://h/a,b', 'address', ['http://h/a,b']],
  ['shift --zone a --zone b --percent 0', 'zone', ['a', 'b']],
  ['ignore-probe --service A --probe liveness,readiness', 'probe', ['liveness', 'readiness']],
])('lever %s pulls one lever for each value', async (line, field, values) => {
  const { registry, run } = await open()
  await run(`lever ${line} ${TERMS}`)
  expect(registry.levers.list()).toMatchObject(values.map((value) => ({ [field]: value })))
})

test.each([
  ['out-of-service --node billing-1', 0],
  ['out-of-service --node billing-1 --node web-4', 1],
  ['out-of-service --service a', 1],
  ['out-of-service --service A --version 2.0.0', 1],
  ['ignore-probe --service A,B', 1],
  ['shift --zone z --percent 5', 0],
  ['shift --zone y --percent 5', 1],
  ['limit-removal --service A,B --max-share 0.5 --window 1m', 1],
  ['freeze', 0],
])('lever %s warns of %i levers that match no instance', async (line, count) => {
  const { registry, run } = await open()
  registry.register({ name: 'A', version: '1.0.0', zone: 'z' })
  const { code, errors } = await run(`lever ${line} ${TERMS}`)
  expect([code, errors.split('matches no instance').length - 1]).toEqual([EXIT.ok, count])
})

test('the console says that a lever matches no instance', async () => {
  const lines: string[] = []
  const { globals } = new ReplCommands(await startRegistry(), {
    width: 80,
    print: (line) => lines.push(line),
  })
  const { pull } = globals as Record<'pull', (spec: unknown) => Lever>
  pull({ kind: 'out-of-service', node: 'web-4', reason: 'test', forMs: 1_000, scope: 'node' })
  expect(lines).toEqual([expect.stringContaining('matches no instance now: everything on web-4')])
})

test('a pipe gets whole tables, and a narrow terminal whole ids', async () => {
  const registry = await startRegistry()
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  const name = 'payment-gateway-service'.repeat(5)
  registry.register({ name, version: '1.0.0' })
  const { id } = registry.levers.pull({ kind: 'freeze', reason: name, forMs: 60_000, scope: 'node' })
  const print = async (args: string[], columns?: number): Promise<string> =>
    (
      await runCommand(
        [...args, '--socket', path],
        columns === undefined ? undefined : { columns, colours: false },
      )
    ).out
  expect(await print(['levers'])).toContain(name)
  expect(
    (await print(['services', '--node', `web-4,billing-1,${registry.tracker.id}`])).split(name),
  ).toHaveLength(2)
  expect(await print(['levers'], 40)).toContain(id)
  expect(await print(['nodes'], 40)).toContain(registry.tracker.id)
})

test('the console pulls, lists and releases, and escapes the reason', async () => {
  const registry = await startRegistry()
  const { pull, levers, release } = new ReplCommands(registry, { width: 200, print: () => undefined })
    .globals as Record<'pull' | 'levers' | 'release', (argument?: unknown) => Lever>
  const { id } = pull({ kind: 'freeze', reason: 'a\u202eb', forMs: 7_500_000, scope: 'node' })
  expect(inspect(levers())).toMatch(new RegExp(`\n${id} +node +billing-1 +2 h \\d min +a\\\\u\\{202e\\}b`))
  expect(registry.frozen).toBe(true)
  release(id)
  expect(registry.frozen).toBe(false)
})

onUnix('signals')(
  'a lever goes from the command, over HTTP and an administrator, to another agent',
  async () => {
    const folder = await makeFolder()
    const tokenFile = join(folder, 'token')
    await writeFile(tokenFile, 'pull-me\n')
    const own = ['--cluster', CLUSTER, '--identity-file', join(folder, 'id'), '--admin-token-file', tokenFile]
    const first = await startSidecar(own)
    first.child.kill('SIGTERM')
    await first.code
    const listed = ['--administrator', first.ready.node]
    const { ready: admin, child } = await startSidecar([...own, ...listed])
    const { ready: other } = await startSidecar([
      '--cluster',
      CLUSTER,
      ...listed,
      '--join',
      admin.addresses[0] ?? '',
    ])
    const asAdmin = (line: string) =>
      runCommand(['--url', admin.url, '--token-file', tokenFile, ...line.split(' ')])
    const lookup = async () => (await runCommand(['--url', other.url, 'lookup', 'A'])).code

    const { out } = await asAdmin(
      `lever add-instance --service A --version 1.0.0 --address h:1 ${TERMS} --json`,
    )
    await waitFor(async () => expect(await lookup()).toBe(EXIT.ok))
    const { id } = JSON.parse(out) as Lever
    expect((await runCommand(['--url', other.url, 'levers'])).out).toContain(id)
    const freeze = JSON.parse((await asAdmin(`lever freeze --scope node ${TERMS} --json`)).out) as Lever
    const all = await runCommand(['--url', other.url, 'levers', '--all', '--json'])
    expect([all.code, JSON.parse(all.out)]).toMatchObject([
      EXIT.ok,
      [
        { id, scope: 'cluster' },
        {
          id: freeze.id,
          scope: 'node',
          by: { id: admin.node },
          reason: 'test',
          effect: 'lookups keep their present state',
        },
      ],
    ])
    expect((await asAdmin(`lever release ${id}`)).code).toBe(EXIT.ok)
    await waitFor(async () => expect(await lookup()).toBe(EXIT.notFound))

    child.kill('SIGSTOP')
    const partial = await runCommand(['--url', other.url, 'levers', '--all']).finally(() =>
      child.kill('SIGCONT'),
    )
    expect([partial.code, partial.errors]).toEqual([
      EXIT.failed,
      `rollcall: these nodes may have further levers: ${admin.name}\n`,
    ])
  },
)

test('the command counts the nodes that obey a lever, and names the others', async () => {
  await using admin = await createRegistry({ cluster: CLUSTER })
  const { id } = admin.tracker
  admin.reload({ administrators: [id] })
  await using orders = await createRegistry({ name: 'orders', cluster: CLUSTER, join: admin.addresses })
  await orders.whenReady()
  const { path } = await openConsole(admin, { path: join(await makeFolder(), 'c.sock') })
  // On a busy machine, a node may answer too late for one report.
  const report = () => expect.poll(() => runCommand([...`lever freeze ${TERMS} --socket`.split(' '), path]))
  await report().toMatchObject({
    code: EXIT.failed,
    errors: `rollcall: 1 of 2 nodes obey the lever. These ignore it, because their option administrators lacks ${id}: orders\n`,
  })
  expect(admin.frozen).toBe(true)
  orders.reload({ administrators: [id, orders.tracker.id] })
  await report().toMatchObject({ code: EXIT.ok, errors: 'rollcall: 2 of 2 nodes obey the lever\n' })
})
