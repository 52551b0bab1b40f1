import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

/** The CommonJS build, from a project. Node itself takes the ES modules also for `require`. */
export const CJS = './node_modules/rollcall/dist/cjs'

const folders: string[] = []
export const removeFolders = () =>
  Promise.all(folders.map((folder) => rm(folder, { recursive: true, force: true })))

/** The environment of a user's shell: without what npm and Vitest have added for this repository. */
export const USER_ENV: NodeJS.ProcessEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(?:npm_(?!config_registry)|NODE_ENV|NODE_PATH|VITEST)/.test(name),
    ),
  ),
  PATH: process.env['PATH']!.split(':')
    .filter((folder) => !folder.includes('node_modules'))
    .join(':'),
}

/** Runs a shell command, and returns its output. A failure shows all that it printed. */
export async function shell(cwd: string, command: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  try {
    return (
      await promisify(execFile)('bash', ['-ec', command], { cwd, env: { ...USER_ENV, ...env } })
    ).stdout.trim()
  } catch (cause) {
    throw new Error(`${String(cause)}\n${(cause as { stdout?: string }).stdout ?? ''}`, { cause })
  }
}

/** An empty folder outside the checkout. */
export async function emptyFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-user-'))
  folders.push(folder)
  return folder
}

/** Returns the path of the packed package. It packs `dist`, unless `ROLLCALL_TEST_TARBALL` names the file. */
export async function pack(): Promise<string> {
  const packed = process.env['ROLLCALL_TEST_TARBALL']
  if (packed !== undefined) return packed
  const folder = await emptyFolder()
  await shell('.', 'npm pack --ignore-scripts --pack-destination "$folder"', { folder })
  return join(folder, (await readdir(folder))[0]!)
}

/** Returns a new project in which npm has installed the packed package, and these others. */
export async function projectWith(packages: string): Promise<string> {
  const folder = await emptyFolder()
  await shell(folder, `npm init -y && npm install --no-audit "$tarball" ${packages}`, {
    tarball: await pack(),
  })
  return folder
}

export async function writeFiles(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true })
    await writeFile(join(folder, name), text)
  }
}
