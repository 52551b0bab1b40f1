import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { LIBRARY_VERSION } from '../../src/base/version.ts'
import { chartOf } from './chart.ts'
import { headlineTable, headlinesOf } from './headlines.ts'
import { fill } from './places.ts'
import { TABLES_FILE, type Published } from './publish.ts'

const PAGE = 'docs/measurements.md'

/** Runs a benchmark, and returns its exit code. If it succeeds, its results go into the page, the README and the chart. */
export async function record(
  words: readonly string[],
  run: (env: NodeJS.ProcessEnv) => Promise<number | null>,
): Promise<number | null> {
  const folder = mkdtempSync(join(tmpdir(), 'rollcall-bench-'))
  try {
    const file = join(folder, 'tables')
    writeFileSync(file, '')
    const code = await run({ [TABLES_FILE]: file })
    const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean)
    if (code === 0)
      write(
        lines.map((line) => JSON.parse(line) as Published),
        captionOf(words),
      )
    return code
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function captionOf(words: readonly string[]): string {
  const command = words.map((word) => (word.includes(' ') ? `'${word}'` : word)).join(' ')
  const hardware = `${availableParallelism()} cores of ${cpus()[0]?.model ?? 'an unknown processor'}`
  return `\`npm run bench -- ${command}\`: ${LIBRARY_VERSION}, Node ${process.versions.node}, ${hardware}.`
}

function write(results: readonly Published[], caption: string): void {
  let page = readFileSync(PAGE, 'utf8')
  for (const { id, markdown } of results) {
    const filled = fill(page, id, `${markdown}\n\n${caption}`)
    console.log(filled === undefined ? `${PAGE} has no place for: ${id}` : `recorded: ${id}`)
    page = filled ?? page
  }
  writeFileSync(PAGE, page)
  const headlines = headlinesOf(page)
  const readme = readFileSync('README.md', 'utf8')
  writeFileSync('README.md', fill(readme, 'headlines', headlineTable(headlines)) ?? readme)
  writeFileSync('docs/comparison.svg', chartOf(headlines))
  execFileSync('npx', ['oxfmt', PAGE, 'README.md'])
}
