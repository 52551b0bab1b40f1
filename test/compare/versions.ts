import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Code } from '../promises/simulated-stage.ts'
import type { Story } from '../promises/story.ts'
import { releasedProject } from '../released/project.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { playDay, type Outcome } from './play-day.ts'

export interface Version {
  /** The folder of the built package. */
  folder(): Promise<string>
  play(day: Story): Promise<Outcome>
}

const CACHE = 'node_modules/.cache/rollcall-compare'
/** The files that decide the outcome of a day, besides `src` and the day itself. */
const STAGE = [
  ...['checker', 'layout', 'program', 'simulated-stage', 'traffic', 'truth', 'world'].map(
    (name) => `test/promises/${name}.ts`,
  ),
  'test/compare/figures.ts',
  'test/compare/play-day.ts',
]

const git = (...args: string[]) => execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' }).trim()

function hashOf(parts: readonly (string | Buffer)[]): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest('hex').slice(0, 20)
}

/** A day always has the same outcome on the same source. So it is played once, and the package is built only if needed. */
function version(source: string, install: () => Promise<string>): Version {
  const cache = join(CACHE, hashOf([source, ...STAGE.map((file) => readFileSync(file))]))
  const folder = async () => join(await install(), 'node_modules/rollcall')
  const load = async (entry: string) =>
    (await import(pathToFileURL(join(await folder(), 'dist', entry)).href)) as Code
  mkdirSync(cache, { recursive: true })
  return {
    folder,
    async play(day) {
      const file = join(cache, hashOf([JSON.stringify(day)]))
      if (!existsSync(file)) {
        const code = { ...(await load('index.js')), ...(await load('testing/index.js')) }
        writeFileSync(file, JSON.stringify(await playDay(day, code)))
      }
      return JSON.parse(readFileSync(file, 'utf8')) as Outcome
    },
  }
}

/** Undefined if there is no such commit. */
export function versionAt(commit: string): Version | undefined {
  try {
    const id = git('rev-parse', '--verify', '--end-of-options', `${commit}^{commit}`)
    return version(git('rev-parse', `${id}:src`), () => releasedProject(id))
  } catch {
    return undefined
  }
}

/** Builds the package at once, so that later edits do not change what is played. */
export async function workingTree(): Promise<Version> {
  const dist = join(await projectWithPackage(), 'node_modules/rollcall/dist')
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter((path) =>
    path.endsWith('.js'),
  )
  return version(hashOf(files.sort().map((path) => readFileSync(join(dist, path)))), projectWithPackage)
}
