import { glob, readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { CJS, emptyFolder, projectWith, shell, writeFiles } from './project.ts'

const { exports, devDependencies } = JSON.parse(await readFile('package.json', 'utf8')) as {
  exports: object
  devDependencies: Record<string, string>
}
const NAMES = Object.keys(exports)
  .filter((path) => path !== './package.json')
  .map((path) => path.replace('.', 'rollcall'))

/** Two real nodes with a secret, a call and metrics. It needs `rollcall`, `createFetch` and `serveHttp` in its scope. */
const SERVICE = `async function service() {
  const secret = 'a secret of this test'
  const a = await rollcall.createRegistry({ secret, flush: 'eager' })
  const b = await rollcall.createRegistry({ secret, join: a.addresses })
  const { url } = await serveHttp(a, { port: 0 })
  a.register({ name: 'Api', version: '1.2.0', address: url })
  await b.waitFor('Api', '~> 1.1', { timeoutMs: 120000 })
  const response = await createFetch(b)('service://Api/healthz')
  await response.text()
  const second = await createClient(b, { name: 'Api', version: '1.2.0' })('/healthz')
  await second.text()
  await Promise.all([a.close(), b.close()])
  return Math.max(response.status, second.status)
}`
const IMPORTS = `import * as rollcall from 'rollcall'
import { createFetch } from 'rollcall/fetch'
import { serveHttp } from 'rollcall/http'
import { createClient } from 'rollcall/service'`
const REQUIRES = `const rollcall = require('rollcall')
const { createFetch } = require('rollcall/fetch')
const { serveHttp } = require('rollcall/http')
const { createClient } = require('rollcall/service')`

let project = ''
beforeAll(async () => {
  const peers =
    'prom-client@15 @opentelemetry/api@1 @grpc/grpc-js@1 partysocket@1 phoenix@1 socket.io-adapter@2'
  project = await projectWith(`${peers} jest@30 typescript@5.9 @types/node@26 esbuild@0.28`)
})

test('Jest with its default configuration loads every sub-path, and runs real and simulated nodes', async () => {
  await writeFiles(project, {
    'service.test.js': `${REQUIRES}\n${SERVICE}
      test.each(${JSON.stringify(NAMES)})('%s', (name) => expect(Object.keys(require(name))).not.toEqual([]))
      test('real', async () => expect(await service()).toBe(200), 300000)
      test('simulated', () => {
        const { cluster, simulate } = require('rollcall/testing')
        return simulate({ seed: 1 }, async (net) => {
          const [a, b] = await cluster(2, { net })
          a.registry.register({ name: 'S', version: '1.0.0', metadata: JSON.parse('{"tags":["a"]}') })
          await net.until('it is found', 10000, () => b.registry.lookup('S').ok)
          expect(b.registry.lookup('S').service.metadata).toEqual({ tags: ['a'] })
          expect(() => a.registry.register({ name: 'S', version: '1' })).toThrow(rollcall.RollcallError)
        })
      }, 300000)`,
  })
  expect(JSON.parse(await shell(project, 'npx jest --json'))).toMatchObject({
    numPassedTests: NAMES.length + 2,
  })
})

test.each([
  [7, 'commonjs', 'ts', 'js'],
  [5, 'node16', 'ts', 'js'],
  [7, 'nodenext', 'mts', 'mjs'],
])('TypeScript %i with module %s compiles and runs a program', async (version, module, source, output) => {
  const imports = NAMES.map((name, at) => `import * as all${at} from '${name}'\nvoid all${at}`)
  await writeFiles(project, {
    [`${module}.${source}`]: `${imports.join('\n')}\n${IMPORTS}\n${SERVICE}
      import type Socket from 'partysocket/ws'
      import { followPresence, shareState } from 'rollcall/presence/browser'
      void ((own: Socket): Socket => (shareState(own), followPresence('', ({ counts }) => counts.a.keys.toFixed())))
      // @ts-expect-error: the types are not any
      void (() => rollcall.createRegistry({ name: 1 }))
      void service().then(console.log)`,
  })
  const tsc = version === 7 ? resolve('node_modules/.bin/tsc') : 'npx tsc'
  const compile = `${tsc} --strict --target es2022 --types node --module ${module} ${module}.${source}`
  expect(await shell(project, `${compile} && node ${module}.${output}`)).toBe('200')
})

test('require and import give the same classes', async () => {
  await writeFiles(project, {
    'same.cjs': `void (async () => {
      for (const name of ${JSON.stringify(NAMES)})
        for (const [key, value] of Object.entries(await import(name)))
          console.log(value === require(name)[key])
    })()`,
  })
  expect(new Set((await shell(project, 'node same.cjs')).split('\n'))).toEqual(new Set(['true']))
})

test('the CommonJS of the browser module opens a socket', async () => {
  await writeFiles(project, {
    'page.cjs': `globalThis.WebSocket = class { constructor(url) { console.log(url); process.exit() } }
      require('${CJS}/presence/browser').followPresence('ws://server', () => {})`,
  })
  expect(await shell(project, 'node page.cjs')).toBe('ws://server')
})

test('the writer of last seen lets the process end, although its presence is of the other build', async () => {
  await writeFiles(project, {
    'mixed.cjs': `void (async () => {
      const tracker = await require('${CJS}').createTracker()
      const { recordLastSeen } = await import('rollcall/presence/postgres')
      const presence = require('${CJS}/presence').createPresence(tracker)
      recordLastSeen(presence, { query() {} }, { comparePeriodMs: 3600000 })
      await tracker.close()
      console.log('closed')
    })()`,
  })
  expect(await shell(project, 'timeout 120 node mixed.cjs')).toBe('closed')
})

test.each([
  [
    'esm',
    'mjs',
    `--banner:js="import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);"`,
  ],
  ['cjs', 'cjs', ''],
])(
  'esbuild bundles a service with undici and without the optional packages, as %s',
  async (format, extension, flags) => {
    const folder = await emptyFolder()
    await writeFiles(project, { 'service.mjs': `${IMPORTS}\n${SERVICE}\nservice().then(console.log)` })
    const file = join(folder, `service.${extension}`)
    await shell(
      project,
      `npx esbuild service.mjs --bundle --platform=node --format=${format} --outfile=${file} ${flags}`,
    )
    expect(await shell(folder, `node ${file}`)).toBe('200')
    expect(await readFile(file, 'utf8')).not.toMatch(/node_modules\/(?:prom-client|@grpc|@opentelemetry)/)
  },
)

test.each(['dist', 'dist/cjs'])('%s has the licence of what it inlines', async (folder) => {
  const text = await readFile(
    join(project, 'node_modules/rollcall', folder, 'THIRD-PARTY-LICENSES.txt'),
    'utf8',
  )
  expect(text).toContain('Name: @libp2p/noise\n')
  // The file has the text of Apache-2.0 once, for all packages that have none of their own.
  const bare = text.split('\n---\n\nName: ').filter((each) => !each.includes('License Text'))
  const others = bare.filter((each) => !/^License: Apache-2\.0(?: OR MIT)?$/m.test(each))
  expect(others.map((each) => each.split('\n')[0])).toEqual(['@bufbuild/protobuf'])
  expect(text).toMatch(/for @bufbuild\/protobuf:\n\n.*Google[^]*POSSIBILITY OF SUCH DAMAGE/)
})

test.each(['dist', 'dist/cjs'])(
  'the SBOM of %s has each inlined package with its version',
  async (folder) => {
    const read = (file: string) => readFile(join(project, 'node_modules/rollcall', folder, file), 'utf8')
    const { components } = JSON.parse(await read('sbom.cdx.json')) as { components: { purl: string }[] }
    const inlined = (await read('THIRD-PARTY-LICENSES.txt')).matchAll(/^Name: (.*)\nVersion: (.*)/gm)
    expect(components.map(({ purl }) => decodeURIComponent(purl)).sort()).toEqual(
      Array.from(inlined, ([, name, version]) => `pkg:npm/${name}@${version}`).sort(),
    )
    for (const name of ['libp2p', '@chainsafe/libp2p-gossipsub', '@libp2p/tcp', 'uint8arrays', 'semver'])
      expect(components).toContainEqual(expect.objectContaining({ name, version: devDependencies[name] }))
  },
)

/** Each package whose code is in the folder, as `name@version`. The bundler puts the path of each module before its code. */
async function packagesIn(dist: string): Promise<string[]> {
  const folders = new Set<string>()
  for await (const file of glob('**/*.{js,cjs,mjs}', { cwd: dist, exclude: ['cjs/**'] })) {
    const code = await readFile(join(dist, file), 'utf8')
    for (const [folder] of code.matchAll(
      /(?<=\/\/(?:#region)? )(?:node_modules\/(?:@[\w.-]+\/)?[\w.-]+\/)+/g,
    ))
      folders.add(folder)
  }
  const packages = await Promise.all(
    [...folders].map(async (folder) => {
      const { name, version } = JSON.parse(await readFile(`${folder}package.json`, 'utf8')) as Record<
        string,
        string
      >
      return `${name}@${version}`
    }),
  )
  return [...new Set(packages)]
}

test.each(['dist', 'dist/cjs'])(
  'the SBOM of %s lacks no package in its code, also in the status page',
  async (folder) => {
    const dist = join(project, 'node_modules/rollcall', folder)
    const { components } = JSON.parse(await readFile(join(dist, 'sbom.cdx.json'), 'utf8')) as {
      components: { name: string; version: string }[]
    }
    const listed = components.map(({ name, version }) => `${name}@${version}`)
    const shipped = await packagesIn(dist)
    expect(shipped.map((each) => each.split('@')[0])).toEqual(expect.arrayContaining(['libp2p', 'preact']))
    expect(shipped.filter((each) => !listed.includes(each))).toEqual([])
  },
)
