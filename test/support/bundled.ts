import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { copyFile, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative, sep } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { transform } from 'esbuild'
import { build } from 'vite'
import { pagePlugin } from '../../scripts/page-plugin.mjs'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const { peerDependencies } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as {
  peerDependencies: object
}
const FOLDER = 'ROLLCALL_TEST_BUNDLES'

/**
 * Returns the folder for the bundles of this test run. Child processes share it. The process that creates the folder
 * removes it when it exits.
 */
function folderOfRun(): string {
  const existing = process.env[FOLDER]
  if (existing !== undefined) return existing
  // Inside `node_modules`, so that a bundle finds the optional packages of this repository.
  const folder = mkdtempSync(join(ROOT, 'node_modules', '.rollcall-test-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
  return (process.env[FOLDER] = folder)
}

/** Vitest calls this before it starts its workers, so that they share the folder. */
export default function setup(): void {
  // Processes share their compiled code there. Each then starts with a sixth less CPU.
  process.env['NODE_COMPILE_CACHE'] = join(folderOfRun(), 'compile-cache')
}

/** Makes a folder once per run. If several test files need it at the same time, one makes it and the others wait. */
export async function madeOnce(name: string, make: (folder: string) => Promise<void>): Promise<string> {
  const folder = join(folderOfRun(), name)
  const unfinished = `${folder}.new`
  while (!existsSync(folder)) {
    const isFirst = await mkdir(unfinished).then(
      () => true,
      () => false,
    )
    if (!isFirst) {
      await setTimeout(20)
      continue
    }
    try {
      await make(unfinished)
      // Fails if another test file finished the folder just before this one began. Then the finished folder is used.
      await rename(unfinished, folder)
    } catch (error) {
      await rm(unfinished, { recursive: true, force: true })
      if (!existsSync(folder)) throw error
    }
  }
  return folder
}

/**
 * Bundles scripts with all their imports. `input` maps the name of each output file, without its extension, to its
 * script.
 */
async function bundle(input: Readonly<Record<string, string>>, outDir: string): Promise<void> {
  await build({
    configFile: false,
    logLevel: 'error',
    root: ROOT,
    plugins: [pagePlugin],
    // Scripts must share undici and the optional packages with the package. The others load files from their own folders.
    ssr: {
      noExternal: true,
      external: [...Object.keys(peerDependencies), 'undici', 'moleculer', 'etcd3'],
    },
    build: {
      ssr: true,
      outDir,
      emptyOutDir: false,
      minify: false,
      // A process starts sooner without the comments.
      rolldownOptions: { input, output: { entryFileNames: '[name].js', comments: false } },
    },
  })
}

/**
 * Bundles a script and all its imports into one file, once per run. Tests start hundreds of processes. Without a
 * bundle, each of them would load some 700 modules through a TypeScript loader, which takes 1 to 2 s of CPU.
 */
export async function bundled(script: URL): Promise<URL> {
  const path = fileURLToPath(script)
  const name = basename(path, '.ts')
  const folder = await madeOnce(relative(ROOT, path).replaceAll(sep, '-'), async (unfinished) => {
    await bundle({ [name]: path }, unfinished)
    await writeFile(join(unfinished, 'package.json'), '{"type":"module"}')
  })
  return pathToFileURL(join(folder, `${name}.js`))
}

/** Builds the package, and installs it in the folder `project`. */
async function installPackage(project: string): Promise<void> {
  const target = join(project, 'node_modules', 'rollcall')
  const source = join(ROOT, 'package.json')
  const { exports, bin } = JSON.parse(await readFile(source, 'utf8')) as {
    exports: Readonly<Record<string, string | { readonly default: string; readonly types: string }>>
    bin: { readonly rollcall: string }
  }
  const nameOf = (file: string): string => file.replace(/^\.\/dist\/(?:cjs\/)?|\.(?:js|d\.ts)$/g, '')
  // The types have the same folders as the source.
  const files = [...Object.values(exports), { default: bin.rollcall, types: bin.rollcall }].flatMap((each) =>
    typeof each === 'string'
      ? []
      : [[nameOf(each.default), join(ROOT, 'src', `${nameOf(each.types)}.ts`)] as const],
  )
  await bundle(Object.fromEntries(files), join(target, 'dist'))
  await copyFile(source, join(target, 'package.json'))
  await writeFile(join(project, 'package.json'), '{"type":"module"}')
}

/**
 * Returns a folder in which the package `rollcall` is installed, built from this source. Scripts there can import it.
 */
export const projectWithPackage = (): Promise<string> => madeOnce('project', installPackage)

/**
 * Compiles a folder of scripts that import the package `rollcall`, and returns the compiled folder. The scripts keep
 * their relative paths, so that they can import each other. Pages and their scripts are copied.
 */
export async function compiled(name: string): Promise<string> {
  const project = await projectWithPackage()
  return madeOnce(join(basename(project), name), async (unfinished) => {
    const paths = await readdir(join(ROOT, name), { recursive: true })
    for (const path of paths.filter((each) => /\.(ts|js|html)$/.test(each))) {
      const target = join(unfinished, path.replace(/ts$/, 'js'))
      await mkdir(dirname(target), { recursive: true })
      if (!path.endsWith('.ts')) {
        await copyFile(join(ROOT, name, path), target)
        continue
      }
      const { code } = await transform(await readFile(join(ROOT, name, path), 'utf8'), {
        loader: 'ts',
        tsconfigRaw: { compilerOptions: { experimentalDecorators: true } },
      })
      // Changes imports, and the URLs of scripts that an example starts.
      await writeFile(target, code.replaceAll(/("\.\.?\/[^"]+)\.ts"/g, '$1.js"'))
    }
  })
}
