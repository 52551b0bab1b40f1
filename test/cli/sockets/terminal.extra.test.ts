import { describe, expect, test } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { COMMAND, start, startConsoleProcess } from '../../console/processes.ts'
import { isProgramMissing } from '../../support/programs.ts'

describe.skipIf(isProgramMissing('python3', 'skipping the tests of the command in a terminal'))(
  'in a terminal',
  () => {
    /** Prints a table in a terminal with these environment variables. */
    async function printTable(...env: readonly string[]): Promise<string> {
      const { path } = await startConsoleProcess()
      const command = [process.execPath, ...COMMAND, 'explain', 'Orders', '~> 2.0', '--socket', path]
      const run = start('python3', ['test/console/terminal.py', 'env', ...env, ...command])
      expect(await run.code).toBe(EXIT.ok)
      return run.out()
    }

    test('the column names are bold', async () => {
      expect(await printTable()).toMatch(/^\s*\S*\[1mreturned +reason +text\S*\[22m\r\nno /)
    })

    test('with NO_COLOR the output is plain text', async () => {
      expect(await printTable('NO_COLOR=1')).toMatch(/^\s*returned +reason +text\r\nno /)
    })
  },
)
