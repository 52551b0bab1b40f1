import { describe, expect, test } from 'vitest'
import { Requirements } from '../../../src/registry/versions/requirement.ts'
import { versionOf } from '../../../src/registry/versions/version.ts'
import { readPage, tableUnder } from '../../docs/pages.ts'

const page = readPage('docs/finding.md')
const requirements = new Requirements('semver')

const versionsIn = (cell: string): readonly string[] =>
  cell.split(',').map((version) => version.replaceAll('`', '').trim())

/** The versions of a list that a requirement matches. */
const matching = (requirement: string, versions: readonly string[]): readonly string[] =>
  versions.filter((version) => requirements.compile(requirement).matches(versionOf(version)))

describe('the table of operators in docs/finding.md', () => {
  const rows = tableUnder(page, 'Operators and pre-releases')

  test.each(rows)('is right about %s', (requirement = '', matches = '', others = '') => {
    expect(matching(requirement, versionsIn(matches))).toEqual(versionsIn(matches))
    expect(matching(requirement, versionsIn(others))).toEqual([])
  })

  test('has every operator, each with a pre-release', () => {
    const used = new Set(rows.flatMap(([requirement = '']) => requirement.match(/[=!<>~]+|and|or/g) ?? []))
    expect([...used].sort()).toEqual(['!=', '<', '<=', '==', '>', '>=', 'and', 'or', '~>'])
    for (const row of rows) expect(row.join()).toContain('-rc')
  })
})

test('with prerelease: exclude, only a named pre-release matches', () => {
  const requirement = requirements.compile('>= 2.1.0-rc.1', 'exclude')
  expect(['2.1.0-rc.2', '2.2.0-rc.1'].map((version) => requirement.matches(versionOf(version)))).toEqual([
    true,
    false,
  ])
})
