import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import type { Transport } from '../../../src/tracker/ports.ts'
import type { TransportHarness } from '../contract/fixture.ts'
import { crash, createDefault, resetConnections, type TestTransport } from './harness.ts'

/** The largest yamux window, plus the buffers of both sockets and both nodes. */
const MAX_BUFFERED_BYTES = 24 * 1024 * 1024

type Make = (
  options: { identity?: string; join: readonly string[] },
  directory: string,
) => Promise<TestTransport>

export async function harnessOf(make: Make): Promise<TransportHarness> {
  const directory = await mkdtemp(joinPath(tmpdir(), 'rollcall-'))
  const made = new Map<Transport, TestTransport>()
  const nodeOf = (transport: Transport): TestTransport['node'] => made.get(transport)!.node
  return {
    deadlineMs: 10_000,
    maxBufferedBytes: MAX_BUFFERED_BYTES,
    async create({ identity, join = [] }) {
      const one = await make({ join, ...(identity === undefined ? {} : { identity }) }, directory)
      made.set(one.transport, one)
      return one.transport
    },
    resetConnections(a, b) {
      resetConnections(nodeOf(a), nodeOf(b))
      return Promise.resolve()
    },
    crash: (transport) => crash(nodeOf(transport)),
    close: () => rm(directory, { recursive: true }),
  }
}

export const makeDefault: Make = ({ identity, join }, directory) =>
  createDefault({ join, ...(identity === undefined ? {} : { identityFile: joinPath(directory, identity) }) })
