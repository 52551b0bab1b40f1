import { execFileSync } from 'node:child_process'
import { markdownTable } from './markdown.ts'
import { publish } from './record/publish.ts'

// Compares the length of the committed manual with that of 0.1.0.

const VERSIONS = { '0.1.0': '06e5e51', 'this version': 'HEAD' } as const

const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' })

function wordsAt(commit: string): number {
  const pages = git('ls-tree', '-r', '--name-only', commit).match(/^(?:[A-Z]+|docs\/.+)\.md$/gm) ?? []
  return pages.flatMap((page) => git('show', `${commit}:${page}`).match(/\S+/g) ?? []).length
}

const released = wordsAt(VERSIONS['0.1.0'])
const rows = Object.entries(VERSIONS).map(([version, commit]) => {
  const words = wordsAt(commit)
  return [version, words.toLocaleString('en'), (words / released).toFixed(2)]
})
publish('manual', markdownTable(['manual of', 'words', 'ratio'], rows))
