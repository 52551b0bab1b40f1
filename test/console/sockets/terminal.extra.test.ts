import { readFile } from 'node:fs/promises'
import { stripVTControlCharacters } from 'node:util'
import { describe, expect, test } from 'vitest'
import { isProgramMissing } from '../../support/programs.ts'
import { waitFor } from '../../support/wait-for.ts'
import { COMMAND, start, startConsoleProcess, type Run } from '../processes.ts'

describe.skipIf(isProgramMissing('python3', 'skipping the tests of the command in a terminal'))(
  'in a terminal',
  () => {
    async function openSession(path: string): Promise<Run> {
      // `stty` prints the terminal settings after the session.
      const shell = ['sh', '-c', '"$@"; code=$?; stty -a; exit $code', 'sh']
      const command = [...shell, process.execPath, ...COMMAND, 'console', path]
      const run = start('python3', ['test/console/terminal.py', ...command])
      await untilShown(run, /billing-1> $/)
      return run
    }

    const untilShown = (run: Run, pattern: RegExp): Promise<void> =>
      waitFor(() => expect(stripVTControlCharacters(run.out())).toMatch(pattern))

    test('has completion, history and colours, and ends with Ctrl-D', async () => {
      const run = await openSession((await startConsoleProcess()).path)
      run.type('serv\t')
      await untilShown(run, /> services$/)
      run.type('()[0].version\r')
      await untilShown(run, /'1\.2\.0'\s+billing-1> $/)
      expect(run.out()).toContain("\x1b[32m'1.2.0'\x1b[39m")
      run.type('40 + 2\r')
      await untilShown(run, /\s42\s+billing-1> $/)
      run.type('\x1b[A\x1b[A')
      await untilShown(run, /services\(\)\[0\]\.version$/)
      run.type('\x15\x04')
      expect(await run.code).toBe(0)
    })

    test('with tee, the record has the prompt and the typed lines, and Ctrl-C ends only the running line', async () => {
      const { path } = await startConsoleProcess()
      const shell = ['sh', '-c', '"$@" | tee "$0"', `${path}.log`]
      const run = start('python3', [
        'test/console/terminal.py',
        ...shell,
        process.execPath,
        ...COMMAND,
        'console',
        path,
      ])
      await untilShown(run, /billing-1> $/)
      run.type('4x\x7f0 + 2\r')
      await untilShown(run, /\s42\s+billing-1> $/)
      run.type('console.log(7 * 7), await new Promise(() => {})\r')
      await untilShown(run, /49\s+$/)
      run.type('\x03')
      await untilShown(run, /\^C.*billing-1> $/s)
      run.type('8 * 8\r')
      await untilShown(run, /\s64\s+billing-1> $/)
      run.type('\x04')
      expect(await run.code).toBe(0)
      const record = await readFile(`${path}.log`, 'utf8')
      expect(record).toMatch(
        /billing-1> 40 \+ 2\n42\nbilling-1> console.*\n49\n\^C\n(?:.*\n)?billing-1> 8 \* 8\n64\n/,
      )
      expect(record).not.toContain('\x1b')
    })

    test('a watch prints above the typed text, and Ctrl-C ends the watch but not the session', async () => {
      const run = await openSession((await startConsoleProcess()).path)
      run.type("watch('Mail')\r")
      await untilShown(run, /Mail at revision \d+: no instances\s+billing-1> $/)
      run.type('1 + ')
      await untilShown(run, /> 1 \+ $/)
      run.type("\x15setTimeout(() => registry.register({ name: 'Mail', version: '2.0.0' }), 300), 0\r7 * ")
      await untilShown(run, /Mail at revision \d+: 2\.0\.0 on billing-1\s+billing-1> 7 \* $/)
      // The cursor is back at its position. Node 26 prints the 7 in colour.
      await waitFor(() => expect(run.out().slice(-8)).toBe(' * \x1b[16G'))
      run.type('\x03')
      run.type('6\r')
      await untilShown(run, /\s42\s+billing-1> $/)
      expect(run.out()).not.toContain('To exit')
      run.type('\x03')
      await untilShown(run, /To exit[^]*billing-1> $/)
    })

    test('tables have the current width of the terminal', async () => {
      const run = await openSession((await startConsoleProcess()).path)
      run.type(
        "registry.register({ name: 'N'.repeat(20), version: '1.0.0', address: 'http://' + 'h'.repeat(60) }), 0\r",
      )
      await untilShown(run, /\s0\s+billing-1> $/)
      const width = (): number =>
        Math.max(
          ...stripVTControlCharacters(run.out())
            .split(/\r?\n/)
            .filter((line) => line.includes('NNN') && line.includes('1.0.0') && line.includes('ready'))
            .map((line) => line.length),
        )
      run.type('services()\r')
      // The address is below its row.
      await waitFor(() => expect(width()).toBe(78))
      run.type('\0resize 140 30\0')
      // The command is repeated, because nothing shows when the console has received the new size.
      await waitFor(
        () => {
          run.type('services()\r')
          expect(width()).toBe(138)
        },
        { interval: 100 },
      )
    })

    test('when the process is killed, the session prints a message, resets the terminal and ends with exit code 3', async () => {
      const server = await startConsoleProcess()
      const run = await openSession(server.path)
      server.child.kill('SIGKILL')
      expect(await run.code).toBe(3)
      expect(run.out()).toMatch(/\r\nrollcall: the process has ended\r\n[^]* icanon [^]* echo /)
    })

    test('Ctrl-\\ ends the session even if the process hangs', async () => {
      const server = await startConsoleProcess()
      const run = await openSession(server.path)
      server.type('hang\n')
      run.type('\x1c')
      expect(await run.code).toBe(0)
    })

    test('two sessions work at the same time', async () => {
      const { path } = await startConsoleProcess()
      const [one, two] = [await openSession(path), await openSession(path)]
      one.type('var mine = 1\r')
      two.type('typeof mine\r')
      await untilShown(two, /'undefined'\s+billing-1> $/)
      one.type('.exit\r')
      expect(await one.code).toBe(0)
      two.type('6 * 7\r')
      await untilShown(two, /\s42\s+billing-1> $/)
    })
  },
)
