import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { projectWithPackage } from '../../support/bundled.ts'

/** Runs an ES module that can import the package. */
export async function runProgram(source: string, before: readonly string[] = []) {
  const [command, ...args] = [...before, process.execPath, '--expose-gc', '--input-type=module', '-e', source]
  const child = spawn(command, args, { cwd: await projectWithPackage(), stdio: ['pipe', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  let text = ''
  child.stdout.on('data', (data: Buffer) => (text += data.toString()))
  await once(child, 'close')
  return { end: child.signalCode ?? child.exitCode, lines: text.split('\n').filter(Boolean) }
}

/** Runs an ES module to its end, and returns the JSON that it printed. */
export async function resultOf(source: string): Promise<unknown> {
  const { end, lines } = await runProgram(`${source}\nprocess.exit()`)
  expect(end).toBe(0)
  return JSON.parse(lines.join(''))
}
