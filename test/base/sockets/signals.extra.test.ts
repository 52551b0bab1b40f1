import { expect, test } from 'vitest'
import { mustSkip } from '../../support/programs.ts'
import { run } from './signals-program.ts'

const isRoot = process.platform === 'linux' && process.getuid?.() === 0

test.skipIf(mustSkip('PID 1 is skipped', isRoot ? undefined : 'it needs root on Linux')).each([
  ['ends', '', 143],
  ['keeps its own exit code if it ends by itself', 'clearInterval(pool)', 0],
])('PID 1 %s', async (_, after, end) => {
  const body = `const { done } = await stopOn(['SIGTERM']); console.log(process.pid); raise(); await done; ${after}`
  expect(await run(body, ['unshare', '--pid', '--kill-child'])).toEqual({ end, lines: ['1', 'drained'] })
})
