import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Requirements } from '../../../src/registry/versions/requirement.ts'
import { versionOf } from '../../../src/registry/versions/version.ts'

const [[, heading = ''] = [], ...rows] = readFileSync(new URL('elixir-answers.txt', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => line.split(': '))
const versions = heading.split(' ')

/** The one intended difference: `< 2.0.0` does not match `2.0.0-rc.1`. */
const isBelowItsRelease = (version: string, requirement: string): boolean =>
  version.includes('-') && `${requirement.replaceAll('< ', '<')} `.includes(`<${version.split('-')[0]} `)

test('random requirements match as in Version.match? of Elixir', () => {
  const requirements = new Requirements('semver')
  const differences = rows.flatMap(([text = '', answers = '']) =>
    versions
      .filter(
        (version, at) =>
          requirements.compile(text, 'include').matches(versionOf(version)) !== (answers[at] === 'x'),
      )
      .filter((version) => !isBelowItsRelease(version, text))
      .map((version) => `${version} and ${text}`),
  )
  expect(differences).toEqual([])
  expect(rows.filter(([text = '']) => / and .* or /.test(text)).length).toBeGreaterThan(50)
})
