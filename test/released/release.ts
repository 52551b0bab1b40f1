import { test, type TestContext } from 'vitest'
import { lacksHistory, LAST_RELEASE, releasedProject } from './project.ts'

// The guards of what is released. Those that run the last release build it from the git history.
//
// - `test/install/surface.test.ts`: `rollcall.api.md` is the report of the built package, so a review sees each change of it.
// - `stored-files.test.ts`, `stored-tables.extra.test.ts`: each format that any release has stored opens whole. See `stored`.
// - `files.extra.test.ts`: the identity file and the state file of a released node give the same id and the same peers.
// - `table.extra.test.ts`: the table of last seen of the last release can be read and written.
// - `cluster.extra.test.ts`: released and present nodes see each other's services, a kill, a drain and a lever.
// - `upgrade.extra.test.ts`: a rolling upgrade under calls takes no living node down, and loses no call.
// - `promises.extra.test.ts`: the promises of the protocol hold in a simulated cluster of both versions.
// - `holds.extra.test.ts`: the promises of `hold` are kept in such a cluster.
// - `secret-file.extra.test.ts`: released and present agents with the same secret file form one cluster, and rotate its secret.
// - `messages.extra.test.ts`, `hints.extra.test.ts`: a rolling upgrade loses no message, with and without `subscribedOnly`.
// - `socket-io.extra.test.ts`: released and present adapters of Socket.IO share their events and requests.
// - `other-copy.extra.test.ts`: a registry of another version is refused.

/** A test with the last release. It gets the folder of `releasedProject`. A shallow clone skips it. */
export function testWithRelease(
  title: string,
  body: (project: string, context: TestContext) => Promise<void>,
): void {
  test(`${LAST_RELEASE}: ${title}`, async (context: TestContext) => {
    if (lacksHistory(LAST_RELEASE))
      context.skip(`this clone lacks the commit ${LAST_RELEASE}: run git fetch --unshallow`)
    await body(await releasedProject(LAST_RELEASE), context)
  })
}
