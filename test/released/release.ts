import { test, type TestContext } from 'vitest'
import { lacksHistory, releasedProject } from './project.ts'

/** The released commits that speak protocol 2. */
const RELEASES = [
  '1da77e8',
  '06e5e51',
  '7a8595d',
  'd5246d0',
  '1eb0fab1',
  '74b88497',
  'bb45c113',
  'f28e9b70',
  '79f86928',
]

/** One test for each release. It gets the folder of `releasedProject`. A shallow clone skips it. */
export function testWithRelease(
  title: string,
  body: (project: string) => Promise<void>,
  releases: readonly string[] = RELEASES,
): void {
  for (const release of releases) {
    test(`${release}: ${title}`, async ({ skip }: TestContext) => {
      if (lacksHistory(release)) skip(`this clone lacks the commit ${release}: run git fetch --unshallow`)
      await body(await releasedProject(release))
    })
  }
}
