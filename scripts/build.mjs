// Builds `dist`. Plain JavaScript, because npm runs it when a user installs from a git URL. It does so through the script
// `dependencies`, because npm 12 warns of each installed tarball that has a script `prepare`.
//
// - `dist/*.js`: ES modules. They inline every package but undici and the optional ones: Node needs three times the CPU to
//   find and load many small files. So the inlined packages are development dependencies.
// - `dist/cjs`: the same for loaders that cannot `require` an ES module, such as Jest.
// - One set of types, in `dist/cjs`. So a project with both kinds of module sees each class once.
import { execFileSync } from 'node:child_process'
import { appendFile, copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, dirname, posix, resolve } from 'node:path'
import { build } from 'rolldown'
import license from 'rollup-plugin-license'
import { PAGE_PACKAGES } from '../src/http/page/built-page.mjs'
import { pagePlugin } from './page-plugin.mjs'

/** The file in `src/optional-packages` that loads each optional package. */
const OPTIONAL = {
  '@grpc/grpc-js': 'grpc',
  '@opentelemetry/api': 'opentelemetry',
  'prom-client': 'prom-client',
  'socket.io-adapter': 'socket-io-adapter',
}

/** The optional packages of `rollcall/presence/browser`. The user's bundler finds them. */
const FOR_BROWSERS = ['partysocket', 'phoenix']

const manifest = JSON.parse(await readFile('package.json', 'utf8'))
const { exports, bin, dependencies } = manifest
const nameOf = (file) => file.replace(/^\.\/dist\/|\.js$/g, '')
/** The file of each import path in `dist`, and its source. The types have the same folders as the source. */
const entries = Object.values(exports).flatMap((each) =>
  each.import ? [[nameOf(each.import.default), each.types.replace(/^\.\/dist\/cjs\/|\.d\.ts$/g, '')]] : [],
)
const inputOf = (pairs) => Object.fromEntries(pairs.map(([name, source]) => [name, `src/${source}.ts`]))
const external = (id) => [...Object.keys(dependencies), ...FOR_BROWSERS].includes(id.split('/')[0])
const { resolve: locate } = createRequire(import.meta.url)

/** See `src/optional-packages/README.md`. In an ES module, a `require` must stay in a file of its own. */
const optionalPackages = (format) => ({
  name: 'optional-packages',
  resolveId(source, importer = '') {
    if (Object.hasOwn(OPTIONAL, source))
      return importer.endsWith('.cjs') ? false : resolve(`src/optional-packages/${OPTIONAL[source]}.ts`)
    if (format === 'esm' && source.endsWith('.cjs'))
      return { id: `#optional-packages/${basename(source, '.cjs')}`, external: true }
    return null
  },
})

const shared = { platform: 'node', external, transform: { target: 'node26' } }
const comments = { legal: true, annotation: true, jsdoc: false }

/** The inlined packages, in the format CycloneDX. */
function sbomOf(packages) {
  const componentOf = ({ name, version, license: expression }) => ({
    type: 'library',
    name,
    version,
    purl: `pkg:npm/${name.replace('@', '%40')}@${version}`,
    licenses: [{ expression }],
  })
  const components = [...packages, ...onlyInPage(packages)]
    .map(componentOf)
    .sort((a, b) => (a.purl < b.purl ? -1 : 1))
  const metadata = { component: componentOf(manifest) }
  return JSON.stringify(
    { bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, metadata, components },
    null,
    2,
  )
}

/** The status page is built by itself, and reaches this build as a string. So the plugin does not see its packages. */
const onlyInPage = (packages) =>
  PAGE_PACKAGES.filter(
    (page) => !packages.some(({ name, version }) => name === page.name && version === page.version),
  )

/** The licence of each inlined package. */
function licencesOf(packages) {
  const ofPage = onlyInPage(packages).map(
    ({ name, version, license: expression, licenseText }) =>
      `Name: ${name}\nVersion: ${version}\nLicense: ${expression}\nLicense Text:\n===\n\n${licenseText.trim()}`,
  )
  return [...packages.map((each) => each.text()), ...ofPage].join('\n\n---\n\n')
}

/** Builds, and writes the licences and the list of the inlined packages beside the output. */
async function buildWithLicences({ plugins, ...options }) {
  const licences = `${options.output.dir}/THIRD-PARTY-LICENSES.txt`
  const output = [
    { file: licences, template: licencesOf },
    { file: `${options.output.dir}/sbom.cdx.json`, template: sbomOf },
  ]
  const thirdParty = { output, multipleVersions: true }
  await build({ ...shared, ...options, plugins: [...plugins, license({ thirdParty })] })
  // Most packages of libp2p name this licence, but have no file with its text. TypeScript has one.
  const apache = await readFile(locate('typescript/LICENSE.txt'), 'utf8')
  // Protobuf has its second licence only in the head of one file.
  const varint = await readFile(resolve(dirname(locate('@bufbuild/protobuf/wire')), 'varint.js'), 'utf8')
  const texts = [
    `The text of Apache-2.0, for each package above that names it:\n\n${apache}`,
    `The text of BSD-3-Clause for @bufbuild/protobuf:\n\n${/^(?:\/\/.*\n)+/m.exec(varint)[0]}`,
  ]
  await appendFile(licences, texts.map((text) => `\n\n---\n\n${text}`).join(''))
}

/**
 * Names the chunk of each module that `rollcall` imports. By default, the bundler makes one for each set of entry points that share a
 * module, and to load those 45 files takes a tenth of the CPU of a start. Browsers and the command get only their own part.
 */
function chunkOfCore() {
  const reach = new Map()
  return (id, graph) => {
    const isImportedBy = (entry) =>
      reach
        .getOrInsertComputed(entry, () => {
          const modules = new Set([resolve(entry)])
          for (const each of modules)
            graph.getModuleInfo(each)?.importedIds.forEach((next) => modules.add(next))
          return modules
        })
        .has(id)
    if (!isImportedBy('src/index.ts') || isImportedBy('src/presence/browser/index.ts')) return null
    return isImportedBy('src/cli/main.ts') ? 'base' : 'core'
  }
}

async function buildModules() {
  await buildWithLicences({
    input: inputOf([...entries, [nameOf(bin.rollcall), nameOf(bin.rollcall)]]),
    plugins: [pagePlugin, optionalPackages('esm')],
    output: {
      dir: 'dist',
      format: 'esm',
      chunkFileNames: 'chunks/[name]-[hash].js',
      comments,
      codeSplitting: { groups: [{ name: chunkOfCore(), debugName: 'core' }] },
    },
  })
  await mkdir('dist/optional-packages')
  for (const name of [...Object.values(OPTIONAL), 'undici'])
    await copyFile(`src/optional-packages/${name}.cjs`, `dist/optional-packages/${name}.cjs`)
}

async function buildCommonJs() {
  await buildWithLicences({
    input: inputOf(entries),
    plugins: [pagePlugin, optionalPackages('cjs')],
    output: {
      dir: 'dist/cjs',
      format: 'cjs',
      strict: true,
      chunkFileNames: 'chunks/[name]-[hash].js',
      dynamicImportInCjs: false,
      comments,
    },
  })
  await writeFile('dist/cjs/package.json', '{ "type": "commonjs", "sideEffects": false }\n')
}

/** Without the check of `npm run lint:types`, which would double the time of this step in every install. */
async function buildTypes() {
  const tsc = resolve(dirname(locate('@typescript/native/package.json')), 'bin/tsc')
  execFileSync(process.execPath, [tsc, '--project', 'tsconfig.build.json', '--noCheck'], { stdio: 'inherit' })
  for (const [name, source] of entries) {
    const types = posix.relative(dirname(name), `cjs/${source}.js`)
    await writeFile(`dist/${name}.d.ts`, `export * from './${types}'\n`.replace('./../', '../'))
  }
  // The public types reach those of the messages, but not their encoders, whose package users do not have.
  const messages = 'dist/cjs/wire/generated/rollcall.d.ts'
  const withoutImport = (await readFile(messages, 'utf8')).replace(
    /^import .*/,
    'type BinaryReader = unknown; type BinaryWriter = unknown;',
  )
  await writeFile(messages, withoutImport)
  // partysocket has a class for each kind of module, and the two do not fit each other. So these types exist twice.
  const browser = await readFile('dist/cjs/presence/browser/follow.d.ts', 'utf8')
  await writeFile(
    'dist/presence/browser/index.d.ts',
    browser.replaceAll("from '../", "from '../../cjs/presence/browser/../"),
  )
}

await rm('dist', { recursive: true, force: true })
await buildModules()
await buildCommonJs()
await buildTypes()
