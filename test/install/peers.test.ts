import { join } from 'node:path'
import { build } from 'esbuild'
import { beforeAll, expect, test } from 'vitest'
import { emptyFolder, projectWith, shell, writeFiles } from './project.ts'

let project = ''
beforeAll(async () => {
  project = await projectWith('')
})

const failureOf = (load: string, flags = ''): Promise<string> =>
  shell(project, `node ${flags} -e "$script"`, {
    script: `(async () => ${load})().catch(({ code, message }) => console.log(code, message))`,
  })

test.each([
  ['fetch', 'undici@8'],
  ['metrics', 'prom-client@15'],
  ['grpc', '@grpc/grpc-js@1'],
  ['opentelemetry', '@opentelemetry/api@1'],
])('rollcall/%s says that it needs %s', async (path, peer) => {
  const message = new RegExp(`^ROLLCALL_PACKAGE_ABSENT .*with -g if it is global.*npm install ${peer}$`)
  expect(await failureOf(`import('rollcall/${path}')`)).toMatch(message)
  expect(await failureOf(`require('rollcall/${path}')`, '--no-experimental-require-module')).toMatch(message)
})

test('rollcall/service serves without undici, and createClient says at once that it needs it', async () => {
  const program = (load: string) => `{
    const { createClient, serve, startRegistry } = await ${load}('rollcall/service')
    const [registry, billing] = [await startRegistry(), { name: 'Billing', version: '1.0.0' }]
    console.log((await serve(registry, billing, () => {})).ready)
    try { createClient(registry, billing) } finally { await registry.close() }
  }`
  const message = /^true\nROLLCALL_PACKAGE_ABSENT .*npm install undici@8$/
  expect(await failureOf(program('import'))).toMatch(message)
  expect(await failureOf(program('require'), '--no-experimental-require-module')).toMatch(message)
})

test('serveProxy says at once that it needs undici', async () => {
  const program = (load: string) => `{
    const registry = await (await ${load}('rollcall')).createRegistry()
    const { serveProxy } = await ${load}('rollcall/proxy')
    await serveProxy(registry, { port: 0, routes: [{ service: 'Web' }] }).finally(() => registry.close())
  }`
  const message = /^ROLLCALL_PACKAGE_ABSENT .*with -g if it is global.*npm install undici@8$/
  expect(await failureOf(program('import'))).toMatch(message)
  expect(await failureOf(program('require'), '--no-experimental-require-module')).toMatch(message)
})

test('the command says what the proxy needs', async () => {
  await writeFiles(project, { 'routes.json': '[{ "service": "Web" }]' })
  await expect(shell(project, 'npx rollcall proxy --routes routes.json')).rejects.toThrow(
    /npm install undici@8/,
  )
})

test.each([
  ['not', undefined],
  ['esm', 'mjs'],
  ['cjs', 'cjs'],
] as const)(
  'a console works without peers, and loads no node:domain; bundled: %s',
  async (format, extension) => {
    await writeFiles(project, {
      'console.mjs': `import { execFile } from 'node:child_process'
      import { EventEmitter } from 'node:events'
      import { createRegistry } from 'rollcall'
      import { openConsole } from 'rollcall/console'
      const ask = (...args) => new Promise((resolve) =>
        execFile(process.execPath, [process.argv[2], ...args], (_, out, errors) => resolve(out + errors)))
      void (async () => {
        const registry = await createRegistry()
        const { path } = await openConsole(registry)
        console.log(await ask('metrics', '--socket', path), await ask('metrics', '--socket', path))
        console.log('domain:', EventEmitter.usingDomains)
        await registry.close()
      })()`,
    })
    let outfile = join(project, 'console.mjs')
    if (extension !== undefined) {
      const entryPoints = [outfile]
      outfile = join(await emptyFolder(), `console.${extension}`)
      await build({ entryPoints, outfile, format, bundle: true, platform: 'node' })
    }
    const output = await shell(project, `node '${outfile}' node_modules/.bin/rollcall`)
    expect(output.match(/no package prom-client/g)).toHaveLength(2)
    expect(output).toMatch(/domain: false$/)
  },
)
