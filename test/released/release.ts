import { test, type TestContext } from 'vitest'
import { lacksHistory, LAST_RELEASE, releasedProject } from './project.ts'

// The guards of what is released. Those that run released code build it from the git history.
//
// - `test/install/surface.test.ts`: `rollcall.api.md` is the report of the built package, so a review sees each change of it.
// - `files.extra.test.ts`: the identity file and the state file of a released node give the same id and the same peers.
// - `table.extra.test.ts`: the table of last seen of each release can be read and written.
// - `cluster.extra.test.ts`: released and present nodes see each other's services, a kill, a drain and a lever.
// - `upgrade.extra.test.ts`: a rolling upgrade under calls takes no living node down, and loses no call.
// - `promises.extra.test.ts`: the promises of the protocol hold in a simulated cluster of both versions.
// - `secret-file.extra.test.ts`: released and present agents with the same secret file form one cluster, and rotate its secret.
// - `socket-io.extra.test.ts`: released and present adapters of Socket.IO share their events and requests.
// - `other-copy.extra.test.ts`: a registry of another version is refused.

/** The released commits that speak protocol 2. What they have stored must open in every later release. */
export const RELEASES = [
  '1da77e8',
  '06e5e51',
  '7a8595d',
  'd5246d0',
  '1eb0fab1',
  '74b88497',
  'bb45c113',
  'f28e9b70',
  '79f86928',
  '32e6b42f',
  '616e97d0',
  '7e03c55f',
  'e1b91f65',
]

/** One test for each release, by default only for the last one. It gets the folder of `releasedProject`. A shallow clone skips it. */
export function testWithRelease(
  title: string,
  body: (project: string, context: TestContext) => Promise<void>,
  releases: readonly string[] = [LAST_RELEASE],
): void {
  for (const release of releases) {
    test(`${release}: ${title}`, async (context: TestContext) => {
      if (lacksHistory(release))
        context.skip(`this clone lacks the commit ${release}: run git fetch --unshallow`)
      await body(await releasedProject(release), context)
    })
  }
}
