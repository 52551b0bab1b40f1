import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { projectWithPackage } from '../../bundled.ts'

/** Runs an ES module that can import the package. */
export async function startProgram(source: string, before: readonly string[] = []) {
  const [command, ...args] = [...before, process.execPath, '--expose-gc', '--input-type=module', '-e', source]
  const child = spawn(command, args, { cwd: await projectWithPackage(), stdio: ['pipe', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  let text = ''
  child.stdout.on('data', (data: Buffer) => (text += data.toString()))
  const lines = () => text.split('\n').filter(Boolean)
  return {
    child,
    printed: (line: string) => expect.poll(lines, { interval: 5 }).toContain(line),
    ended: once(child, 'close').then(() => ({ end: child.signalCode ?? child.exitCode, lines: lines() })),
  }
}
