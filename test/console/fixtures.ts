import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished } from 'vitest'
import { attach } from '../../src/console/client/attach.ts'
import type { AttachEnd } from '../../src/console/client/attach.ts'
import type { RegistryOptions } from '../../src/registry/options.ts'
import { createRegistry } from '../../src/registry/create-registry.ts'
import type { Registry } from '../../src/registry/registry.ts'
import { MemoryNetwork } from '../../src/testing/memory/network.ts'
import { memoryTransport } from '../../src/testing/memory/transport.ts'
import { waitFor } from '../support/wait-for.ts'

/** Starts a single node with the name `billing-1`. It closes at the end of the test. */
export async function startRegistry(options: Partial<RegistryOptions> = {}): Promise<Registry> {
  const transport = memoryTransport(new MemoryNetwork(), { address: '/memory/a' })
  const registry = await createRegistry({ transport, name: 'billing-1', flush: 'eager', ...options })
  onTestFinished(() => registry.close())
  return registry
}

/** Creates a temporary folder that only this user can access. It exists until the end of the test. */
export async function makeFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'rc-'))
  // On Windows, a deleted file stays in its folder until its last handle is closed.
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 10 }))
  return folder
}

/** A session without a terminal. */
export interface Pipe {
  type: (text: string) => void
  endInput: () => void
  /** Returns all output so far. */
  shown: () => string
  readonly end: Promise<AttachEnd>
}

/** Attaches to a console as a pipe does, or as a terminal. */
export function pipe(path: string, { isTTY = false, isOutputTTY = true } = {}): Pipe {
  const input = Object.assign(new PassThrough(), { isTTY })
  const output = Object.assign(new PassThrough(), { isTTY: isTTY && isOutputTTY })
  let shown = ''
  output.setEncoding('utf8').on('data', (text: string) => (shown += text))
  return {
    type: (text) => void input.write(text),
    endInput: () => void input.end(),
    shown: () => shown,
    end: attach(path, { input, output }),
  }
}

/** A session at a terminal. `enter` types keys, waits for an output, and returns all that the keys have printed. */
export function terminal(path: string, { isOutputTTY = true } = {}) {
  const client = pipe(path, { isTTY: true, isOutputTTY })
  const enter = async (keys: string, expected: string | RegExp) => {
    const from = client.shown().length
    client.type(keys)
    await waitFor(() => expect(client.shown().slice(from)).toMatch(expected))
    return client.shown().slice(from)
  }
  return { ...client, enter }
}

/** Runs these lines in a new session and returns its output. */
export async function runLines(path: string, text: string): Promise<string> {
  const client = pipe(path)
  client.type(text)
  client.endInput()
  await client.end
  return client.shown()
}
