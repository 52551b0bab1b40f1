import { join } from 'node:path'
import { build } from 'esbuild'
import { beforeAll, expect, test } from 'vitest'
import { CJS, emptyFolder, projectWith, shell, writeFiles } from './project.ts'

let project = ''
beforeAll(async () => {
  project = await projectWith('')
})

const failureOf = (load: string, flags = ''): Promise<string> =>
  shell(project, `node ${flags} -e "$script"`, {
    script: `(async () => ${load})().catch(({ code, message }) => console.log(code, message))`,
  })

test.each([
  ['metrics', 'prom-client@15'],
  ['socket.io', 'socket.io-adapter@2'],
  ['grpc', '@grpc/grpc-js@1'],
  ['opentelemetry', '@opentelemetry/api@1'],
])('rollcall/%s says that it needs %s', async (path, peer) => {
  const message = new RegExp(`^ROLLCALL_PACKAGE_ABSENT .*with -g if it is global.*npm install ${peer}$`)
  expect(await failureOf(`import('rollcall/${path}')`)).toMatch(message)
  expect(await failureOf(`require('${CJS}/${path}')`)).toMatch(message)
})

test.each([
  ['import', 'rollcall'],
  ['require', CJS],
])('with %s, only a client loads undici', async (load, root) => {
  const script = `(async () => {
    const isLoaded = () => Object.keys(require.cache).some((file) => file.includes('node_modules/undici/'))
    const { createClient, serve, startRegistry } = await ${load}('${root}/service')
    const [registry, billing] = [await startRegistry(), { name: 'Billing', version: '1.0.0' }]
    await serve(registry, billing, (_, response) => response.end('paid'))
    console.log(isLoaded(), await (await createClient(registry, billing)('/')).text(), isLoaded())
    await registry.close()
  })()`
  expect(await shell(project, 'node -e "$script"', { script })).toBe('false paid true')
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
