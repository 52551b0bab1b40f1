import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, onTestFinished } from 'vitest'
import { bundled } from '../support/bundled.ts'
import { makeFolder } from './fixtures.ts'
import { waitFor } from '../support/wait-for.ts'

/** A process and its output. */
export interface Run {
  readonly child: ChildProcess
  readonly code: Promise<number | null>
  readonly out: () => string
  readonly errors: () => string
  type(text: string): void
}

/** Starts a process. It is killed at the end of the test. */
export function start(command: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Run {
  const child = spawn(command, args, { env: { ...process.env, ...env } })
  onTestFinished(() => end(child))
  const text = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (chunk: string) => (text[name] += chunk))
  }
  return {
    child,
    code: once(child, 'close').then(([code]) => code as number | null),
    out: () => text.stdout,
    errors: () => text.stderr,
    type: (keys) => void child.stdin.write(keys),
  }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const ended = once(child, 'exit')
  child.kill('SIGKILL')
  await ended
}

const CONSOLE_PROCESS = fileURLToPath(await bundled(new URL('console-process.ts', import.meta.url)))
/** The arguments with which Node runs the command `rollcall`. */
export const COMMAND = [fileURLToPath(await bundled(new URL('../../src/cli/main.ts', import.meta.url)))]

export const spawnCommand = (args: readonly string[], env?: NodeJS.ProcessEnv): Run =>
  start(process.execPath, [...COMMAND, ...args], env)

/** Environment of a process that cannot find a package. */
export async function withoutPackage(name: string): Promise<NodeJS.ProcessEnv> {
  const hooks = `export const resolve = (name, context, next) => {
    if (name !== '${name}') return next(name, context)
    throw Object.assign(new Error('Cannot find package'), { code: 'ERR_MODULE_NOT_FOUND' })
  }`
  const loader = join(await makeFolder(), 'without.mjs')
  const url = `data:text/javascript,${encodeURIComponent(hooks)}`
  await writeFile(loader, `import { register } from 'node:module'\nregister(${JSON.stringify(url)})\n`)
  return { NODE_OPTIONS: `--import ${pathToFileURL(loader).href}` }
}

/** Starts a process with an open console. */
export async function startConsoleProcess(env?: NodeJS.ProcessEnv): Promise<Run & { readonly path: string }> {
  const path = join(await makeFolder(), 'c.sock')
  const server = start(process.execPath, [CONSOLE_PROCESS, path], env)
  await waitFor(() => expect(server.out()).toBe('open\n'))
  return { ...server, path }
}
