import assert from 'node:assert/strict'
import { readPage, snippetsOf, tableUnder } from '../docs/pages.ts'
import type { Snippet } from '../docs/pages.ts'

/** The sections of each runbook, in order. */
const SECTIONS = ['How it shows', 'What to do', 'How to know it is over', 'What not to do'] as const

export type Section = (typeof SECTIONS)[number]

/** A block of shell commands in a runbook. */
export interface Step extends Snippet {
  readonly section: string
}

/** What a drill takes from the text of a runbook. */
export interface Runbook {
  readonly steps: readonly Step[]
  /** A series that the incident raises, such as `rollcall_nodes{status="down"}`. */
  readonly metric: string
  /** The code of the finding that the doctor must report. Undefined: the page names none. */
  readonly finding: string | undefined
}

/** Reads `docs/runbooks/<name>.md`, and asserts that it has all sections. */
export function readRunbook(name: string): Runbook {
  const page = readPage(`docs/runbooks/${name}.md`)
  const headings = page.text
    .split('\n')
    .flatMap((line, at) => (line.startsWith('## ') ? { title: line.slice(3), line: at + 1 } : []))
  assert.deepEqual(
    headings.map(({ title }) => title),
    SECTIONS,
  )
  const sectionOf = ({ where }: Snippet): string =>
    headings.findLast(({ line }) => line < Number(where.split(':')[1]))?.title ?? ''
  const signs = tableUnder(page, SECTIONS[0])
  assert.deepEqual(
    signs.map(([where]) => where),
    ['metric', 'doctor', 'page'],
  )
  // A cell that is only a code has lost its back-ticks.
  const [metric, finding] = signs.map(([, text = '']) => /^[a-z]+(?:-[a-z]+)+$|(?<=^`)[^`]+/.exec(text)?.[0])
  assert(metric !== undefined, `${page.path} names no metric`)
  const steps = snippetsOf(page)
    .filter(({ language }) => language === 'sh')
    .map((snippet) => ({ ...snippet, section: sectionOf(snippet) }))
  return { steps, metric, finding }
}

/** The sum of all samples with the name and the labels of this series, in the text of Prometheus. */
export function valueOf(metrics: string, series: string): number {
  const [name = '', ...labels] = series.split(/[{,}]/).filter((part) => part !== '')
  return metrics
    .split('\n')
    .filter((line) => line.split(/[{ ]/)[0] === name && labels.every((label) => line.includes(label)))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}
