import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { lacksHistory, LAST_RELEASE } from '../../test/released/project.ts'
import { buildEntry, startBuilt, startMoleculer } from './nodes.ts'

const SECRET = { secret: 'the secret of this benchmark' }
/** Each question costs CPU that the nodes need. */
const POLL_MS = 250

export interface Cluster {
  readonly fleet: { end(): Promise<void> }
  readonly startedAt: number
  readonly children: readonly {
    readonly pid: number
    ask(name: 'result'): Promise<{ readonly filledAt: number | undefined; readonly downs: number }>
  }[]
}

/** Starts so many processes together. */
export type System = (nodes: number) => Promise<Cluster>

export const rollcallAt =
  (entry: string): System =>
  (nodes) =>
    startBuilt(entry, nodes, SECRET)

/** This version, Moleculer, and the last release. */
export const allSystems = (): System[] => [
  rollcallAt(buildEntry()),
  startMoleculer,
  rollcallAt(buildRelease()),
]

/** Builds the last release with its own script and libraries, and returns its main file. */
export function buildRelease(): string {
  if (lacksHistory(LAST_RELEASE))
    throw new Error(`this clone lacks the commit ${LAST_RELEASE}: run git fetch --unshallow`)
  const folder = mkdtempSync(join(tmpdir(), 'rollcall-release-'))
  process.once('exit', () => rmSync(folder, { recursive: true }))
  const archive = join(folder, 'source.tar')
  execFileSync('git', ['archive', '--output', archive, LAST_RELEASE])
  execFileSync('tar', ['-xf', archive, '-C', folder])
  execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: folder })
  return buildEntry(folder)
}

/** Resolves with true when all see all, and with false at the deadline. */
export async function untilFormed({ children }: Cluster, deadlineMs: number): Promise<boolean> {
  const hasFormed = async (): Promise<boolean> => {
    for (const child of children)
      while ((await child.ask('result')).filledAt === undefined) await setTimeout(POLL_MS)
    return true
  }
  // An overloaded process may need minutes for one answer.
  return Promise.race([hasFormed(), setTimeout(deadlineMs, false, { ref: false })])
}
