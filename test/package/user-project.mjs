// Creates the project of a user: the packed package, with the dependencies that npm would install for it.
import { execFile } from 'node:child_process'
import { cpSync, existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)

/** What users install themselves: the optional peer dependencies, and the types of Node. */
const INSTALLED_BY_USERS = ['prom-client', '@opentelemetry/api', 'undici', '@grpc/grpc-js', '@types/node']

/** Calls `use` with the folder of the project, and removes the folder afterwards. */
export async function withUserProject(use) {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-user-'))
  try {
    // Without `--ignore-scripts`, npm would build the package again.
    const { stdout } = await run('npm', ['pack', '--json', '--ignore-scripts', '--pack-destination', folder])
    const packed = join(folder, 'node_modules', 'rollcall')
    await mkdir(packed, { recursive: true })
    const [{ filename }] = Object.values(JSON.parse(stdout))
    await run('tar', ['-xzf', join(folder, filename), '-C', packed, '--strip-components=1'])
    const { dependencies } = JSON.parse(await readFile(join(packed, 'package.json'), 'utf8'))
    await copyPackages([...Object.keys(dependencies), ...INSTALLED_BY_USERS], folder)
    return await use(folder)
  } finally {
    await rm(folder, { recursive: true })
  }
}

/**
 * Copies packages and everything that they depend on. A link to this repository would also make its development
 * dependencies available.
 */
async function copyPackages(names, folder) {
  const { packages } = JSON.parse(await readFile('package-lock.json', 'utf8'))
  const copied = new Set()
  const copy = async (name, dependent) => {
    const path = placeOf(packages, name, dependent)
    if (path === undefined || copied.has(path) || !existsSync(path)) return
    copied.add(path)
    await mkdir(dirname(join(folder, path)), { recursive: true })
    // Many files are source maps, which nothing reads here.
    const isNeeded = (source) =>
      !source.slice(path.length).includes('node_modules') && !source.endsWith('.map')
    cpSync(path, join(folder, path), { recursive: true, filter: isNeeded })
    const { dependencies, optionalDependencies, peerDependencies } = packages[path]
    const needed = { ...dependencies, ...optionalDependencies, ...peerDependencies }
    for (const each of Object.keys(needed)) await copy(each, path)
  }
  for (const name of names) await copy(name, '')
}

/** Finds a package as Node does: first inside its dependent, then in each folder above. */
function placeOf(packages, name, dependent) {
  for (let at = dependent; ; at = at.slice(0, Math.max(0, at.lastIndexOf('/node_modules/')))) {
    const path = join(at, 'node_modules', name)
    if (packages[path] !== undefined) return path
    if (at === '') return undefined
  }
}
