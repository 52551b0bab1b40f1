import { exec, execFile, execFileSync, execSync } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { describeFailure } from '../../../../src/registry/health/describe-failure.ts'
import { IS_WINDOWS } from '../../../support/systems.ts'

const SCRIPT = "console.error('refused'); process.exit(3)"
// The shell of Windows runs only one line.
const LINE = IS_WINDOWS
  ? `"${process.execPath}" -e "${SCRIPT}" hunter2`
  : 'echo refused >&2\nexit 3 # hunter2'
const MISSING = 'no-such-command'
const SAID = 'its command failed with exit code 3: refused'
const wrapped = (wrap: (cause: Error) => Error) => () =>
  promisify(exec)(LINE).catch((cause: unknown) => Promise.reject(wrap(cause as Error)))

test.each<[string, () => unknown, string]>([
  ['exec', () => promisify(exec)(LINE), SAID],
  ['the callback of exec', () => new Promise((_, reject) => void exec(LINE, reject)), SAID],
  ['execFile', () => promisify(execFile)(process.execPath, ['-e', `${SCRIPT}\n// hunter2`]), SAID],
  ['execSync', () => execSync(LINE, { stdio: 'pipe' }), SAID],
  [
    'a killed command',
    () => promisify(execFile)(process.execPath, ['-e', 'for (;;);', 'hunter2'], { timeout: 1 }),
    'its command failed with SIGTERM',
  ],
  ['a missing command', () => promisify(execFile)(MISSING, ['hunter2']), 'spawn no-such-command ENOENT'],
  ['execFileSync', () => execFileSync(MISSING, ['hunter2']), 'spawnSync no-such-command ENOENT'],
  ['a cause', wrapped((cause) => new Error('no database', { cause })), `no database: ${SAID}`],
  [
    'a copied message',
    wrapped(({ message }) => new Error(`no database: ${message}`)),
    'no database: Command failed',
  ],
])('the error of %s is logged without its arguments', async (_, check, text) => {
  const error = await Promise.resolve()
    .then(check)
    .catch((caught: unknown) => caught)
  expect(describeFailure({ error })).toBe(text)
})
