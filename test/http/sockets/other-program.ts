import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { onTestFinished } from 'vitest'

/** Starts a program that runs until the test ends. */
export async function startProgram(name: string, flags: readonly string[], cwd?: string): Promise<void> {
  const program = spawn(name, flags, { cwd, stdio: 'ignore' })
  await once(program, 'spawn')
  onTestFinished(async () => {
    if (program.kill('SIGKILL')) await once(program, 'exit')
  })
}
