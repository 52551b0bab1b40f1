import { fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../support/bundled.ts'
import { until } from './fleet.ts'

test('each worker of node:cluster has ports of its own', async () => {
  const program = fork(fileURLToPath(await bundled(new URL('cluster-workers.ts', import.meta.url))))
  onTestFinished(() => void program.kill('SIGKILL'))
  const ports: unknown[] = []
  program.on('message', (sent) => ports.push(...(sent as unknown[])))
  await until(() => Promise.resolve(ports.length === 4), { what: 'both workers have started' })
  expect(new Set(ports).size).toBe(4)
})
