import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { COMMAND, spawnCommand, startConsoleProcess, withoutPackage } from '../../console/processes.ts'
import { waitFor } from '../../support/wait-for.ts'
import { onUnix } from '../../support/systems.ts'

describe('Ctrl-C', () => {
  onUnix('signals')('ends a watch with exit code 0', async () => {
    const { path } = await startConsoleProcess()
    const run = spawnCommand(['watch', 'Orders', '--socket', path])
    await waitFor(() => expect(run.out()).toMatch(/^Orders at revision \d+: 1\.2\.0 on billing-1\n$/))
    run.child.kill('SIGINT')
    expect(await run.code).toBe(EXIT.ok)
    expect(run.errors()).toBe('')
  })

  onUnix('signals')('ends the command events with exit code 0', async () => {
    const { path } = await startConsoleProcess()
    const run = spawnCommand(['events', '--json', '--socket', path])
    // Creates events until the first one arrives, because nothing else shows that the command listens.
    const probe = spawnCommand(['console', path])
    probe.type(
      "setInterval(() => registry.register({ name: 'X', version: '1.0.0' }).unregister(), 50).unref(), 0\n",
    )
    await waitFor(() => expect(run.out()).toContain('"service_down"'))
    run.child.kill('SIGINT')
    expect(await run.code).toBe(EXIT.ok)
    expect(run.errors()).toBe('')
  })
})

test('a watch ends with exit code 3 when the process is killed', async () => {
  const server = await startConsoleProcess()
  const run = spawnCommand(['watch', 'Orders', '--socket', server.path])
  await waitFor(() => expect(run.out()).not.toBe(''))
  server.child.kill('SIGKILL')
  expect(await run.code).toBe(EXIT.ended)
  expect(run.errors()).toMatch(/^rollcall: .+ \(ROLLCALL_CONSOLE_ENDED\)\n$/)
})

onUnix('Unix shell')('a reader that closes the pipe early, such as head, causes no error', async () => {
  const { path } = await startConsoleProcess()
  const command = [process.execPath, ...COMMAND, 'watch', 'Orders', '--socket', path]
  const writer = spawnCommand(['console', path])
  const writing = setInterval(
    () => writer.type("registry.register({ name: 'Orders', version: '1.2.0' }), 0\n"),
    50,
  )
  try {
    const { stdout, stderr } = await promisify(execFile)('bash', [
      '-o',
      'pipefail',
      '-c',
      '"$@" | head -n 1',
      'bash',
      ...command,
    ])
    expect(stdout).toMatch(/^Orders at revision .*\n$/)
    expect(stderr).toBe('')
  } finally {
    clearInterval(writing)
  }
})

test('metrics without prom-client prints what is missing', async () => {
  const { path } = await startConsoleProcess(await withoutPackage('prom-client'))
  const run = spawnCommand(['metrics', '--socket', path])
  expect(await run.code).toBe(EXIT.failed)
  expect([run.out(), run.errors()]).toEqual([
    '',
    'rollcall: The process has no package prom-client. Install it there to use metrics. (ROLLCALL_METRICS_ABSENT)\n',
  ])
})
