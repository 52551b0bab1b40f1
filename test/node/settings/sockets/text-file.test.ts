import { execFileSync, spawn } from 'node:child_process'
import { expect, onTestFinished } from 'vitest'
import { readBytes } from '../../../../src/node/settings/text-file.ts'
import { fileWith } from '../files.ts'
import { onUnix } from '../../../support/systems.ts'

function pipeFrom(command: string): string {
  const path = `${fileWith('')}.pipe`
  execFileSync('mkfifo', [path])
  const writer = spawn('sh', ['-c', `exec ${command} >"$0"`, path], { stdio: 'ignore' })
  onTestFinished(() => void writer.kill())
  return path
}

onUnix('special files')('a pipe is read to its end', () => {
  expect(readBytes(pipeFrom('seq 50000')).toString()).toMatch(/^1\n.*\n50000\n$/s)
})

onUnix('special files').each([
  ['it is a device', () => '/dev/urandom'],
  ['it is too large', () => pipeFrom('yes')],
])('a source without an end is refused: %s', (fault, open) => {
  expect(() => readBytes(open())).toThrow(
    expect.objectContaining({
      code: 'ROLLCALL_CONFIG_FILE',
      message: expect.stringContaining(fault) as unknown,
    }),
  )
})
