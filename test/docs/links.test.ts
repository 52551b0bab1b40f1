import { existsSync, readdirSync, statSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path/posix'
import { expect, test } from 'vitest'
import { headingSlug } from '../../scripts/heading-slug.ts'
import { readPage, readPages, withoutCode } from './pages.ts'
import type { Page } from './pages.ts'

const pages = [
  ...readPages(),
  ...['CONTRIBUTING.md', 'ARCHITECTURE.md', 'CHANGELOG.md', 'SECURITY.md', 'src/core/PROTOCOL.md'].map(
    readPage,
  ),
]

/** The API pages are generated when the site is built. Only its sidebar may link to them. */
const GENERATED = 'docs/reference/api'

interface Link {
  readonly target: string
  readonly line: number
}

function linksOf({ text }: Page): readonly Link[] {
  const prose = withoutCode(text).replaceAll(/`[^`\n]*`/g, '')
  const inline = prose.matchAll(/\]\(([^()\s]+)(?: "[^"]*")?\)/g)
  const definitions = prose.matchAll(/^\[[^\]]+\]: *(\S+)/gm)
  return [...inline, ...definitions].map((match) => ({
    target: match[1] ?? '',
    line: prose.slice(0, match.index).split('\n').length,
  }))
}

function anchorsOf({ text }: Page): ReadonlySet<string> {
  const anchors = new Set<string>()
  for (const [, heading = ''] of withoutCode(text).matchAll(/^#+ +(.+?) *$/gm)) {
    const slug = headingSlug(heading.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1'))
    let anchor = slug
    for (let count = 1; anchors.has(anchor); count += 1) anchor = `${slug}-${count}`
    anchors.add(anchor)
  }
  return anchors
}

/** Describes what is wrong with a link. Returns undefined if the link works. */
function faultOf(page: Page, target: string): string | undefined {
  if (/^[a-z]+:/.test(target)) return undefined
  const [file = '', anchor] = target.split('#')
  const path = file === '' ? page.path : normalize(join(dirname(page.path), file))
  if (path.startsWith(GENERATED)) return 'the page exists only on the site'
  if (!existsSync(path)) return `${path} does not exist`
  if (page.path.startsWith('docs/') && !path.startsWith('docs/')) return 'the site contains only docs/'
  if (anchor === undefined) return undefined
  if (!path.endsWith('.md') || !statSync(path).isFile()) return `${path} has no headings`
  return anchorsOf(readPage(path)).has(anchor)
    ? undefined
    : `${path} has no heading with the anchor ${anchor}`
}

test('relative links lead to an existing file and heading', () => {
  const links = pages.flatMap((page) => linksOf(page).map((link) => ({ page, ...link })))
  expect(links.length).toBeGreaterThan(0)
  const faults = links.flatMap(({ page, target, line }) => {
    const fault = faultOf(page, target)
    return fault === undefined ? [] : [`${page.path}:${line}: ${target}: ${fault}`]
  })
  expect(faults).toEqual([])
})

test('no page has a ::: box, which only the site can show', () => {
  expect(pages.filter(({ text }) => /^:::/m.test(text)).map(({ path }) => path)).toEqual([])
})

test('the index and the sidebar lead to every page', () => {
  const indexes = pages.filter(({ path }) => path.endsWith('/index.md'))
  const linked = indexes.flatMap((index) =>
    linksOf(index).map(({ target }) => join(dirname(index.path), target)),
  )
  const sidebar = readPage('docs/.vitepress/config.ts').text
  const paths = readPages()
    .map(({ path }) => path)
    .filter((path) => path !== 'README.md' && path !== 'docs/index.md')
  expect(paths.filter((path) => !linked.includes(path))).toEqual([])
  // The sidebar has only the list of the decisions.
  const routes = paths.map((path) => path.replace(/^docs(.*?)(?:index|\d{4}-.*)?\.md$/, '$1'))
  expect(routes.filter((route) => !sidebar.includes(`link: '${route}'`))).toEqual([])
})

test('every file of this repository that a page names exists', () => {
  const named = pages.flatMap(({ path, text }) =>
    [
      ...withoutCode(text).matchAll(
        /`((?:docs|src|test|examples|scripts|bench|\.ci)\/[\w./-]+|[A-Z]+\.md)`/g,
      ),
    ].map(([, file = '']) => ({ path, file })),
  )
  expect(named.length).toBeGreaterThan(0)
  expect(named.filter(({ file }) => !existsSync(file) && !existsSync(join('src/core', file)))).toEqual([])
})

/** Messages that the pages quote, without the parts that vary. */
const QUOTED = [
  'the peer belongs to the cluster',
  'the option allow does not list this peer',
  'no answer within',
  'another process uses the node id',
  'exceeds a limit of this node',
  'no matching instance:',
  'several consoles are open; give the name or the path of one:',
  'Instances exist, but none has a matching version',
]

test('messages that the pages quote are in the source', () => {
  const source = readdirSync('src', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => readPage(join('src', path)).text)
    .join('\n')
  const text = pages.map((page) => page.text).join('\n')
  expect(QUOTED.filter((message) => !text.includes(message))).toEqual([])
  expect(QUOTED.filter((message) => !source.includes(message))).toEqual([])
})

test('every npm script that a page names exists', () => {
  const { scripts } = JSON.parse(readPage('package.json').text) as { scripts: Record<string, string> }
  const named = pages.flatMap(({ path, text }) =>
    [...text.matchAll(/npm run ([\w:-]+)/g)].map(([, script = '']) => ({ path, script })),
  )
  expect(named.filter(({ script }) => scripts[script] === undefined)).toEqual([])
})
