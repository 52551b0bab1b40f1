import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path/posix'

/** A Markdown file of this repository. */
export interface Page {
  /** Relative to the root of the repository. */
  readonly path: string
  readonly text: string
}

/** A block of code in a page. */
export interface Snippet {
  /** What follows the opening back-ticks: `ts`, `ts no-run`, `sh`, … */
  readonly language: string
  readonly code: string
  /** `page:line` of the first line of code. */
  readonly where: string
}

export const readPage = (path: string): Page => ({ path, text: readFileSync(path, 'utf8') })

/** The build of the site writes these folders, perhaps while the tests run. */
const GENERATED = new Set(['docs/reference/api', 'docs/.vitepress'])

const pagesIn = (folder: string): string[] =>
  readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name)
    if (entry.isDirectory()) return GENERATED.has(path) ? [] : pagesIn(path)
    return path.endsWith('.md') ? [path] : []
  })

/** The README and all pages under `docs`, without the API pages that TypeDoc generates. */
export const readPages = (): readonly Page[] => ['README.md', ...pagesIn('docs').sort()].map(readPage)

const FENCED = /^( *)```([^`\n]*)\n([^]*?)^\1```$/gm

export function snippetsOf({ path, text }: Page): readonly Snippet[] {
  return [...text.matchAll(FENCED)].map((match) => {
    const [, indent = '', language = '', code = ''] = match
    const line = text.slice(0, match.index).split('\n').length + 1
    return {
      language: language.trim(),
      code: code.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
      where: `${path}:${line}`,
    }
  })
}

/** The text with every block of code emptied. Line numbers stay the same. */
export const withoutCode = (text: string): string =>
  text.replaceAll(FENCED, (block) => block.replaceAll(/[^\n]/g, ''))

/** The rows of the first table under a heading, without its head. Cells lose the back-ticks around them. */
export function tableUnder({ path, text }: Page, heading: string): readonly (readonly string[])[] {
  const lines = withoutCode(text).split('\n')
  const start = lines.findIndex((line) => /^#+ /.test(line) && line.replace(/^#+ /, '') === heading)
  if (start < 0) throw new Error(`${path} has no heading "${heading}"`)
  const rows: string[] = []
  for (const line of lines.slice(start + 1)) {
    if (line.startsWith('|')) rows.push(line)
    else if (rows.length > 0 || line.startsWith('#')) break
  }
  if (rows.length === 0) throw new Error(`${path} has no table under "${heading}"`)
  return rows.slice(2).map(cellsOf)
}

const cellsOf = (row: string): readonly string[] =>
  row
    .slice(1, -1)
    .split(/(?<!\\)\|/)
    .map((cell) => cell.trim().replace(/^`([^`]*)`$/, '$1'))
