import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { EXIT, EXIT_MEANINGS } from '../../src/cli/exit.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { LIBRARY_VERSION } from '../../src/base/version.ts'
import { runCommand } from './run-command.ts'

const COMMANDS = [
  'services',
  'nodes',
  'lookup',
  'explain',
  'why',
  'history',
  'watch',
  'events',
  'pubsubs',
  'drain',
  'metrics',
  'levers',
  'lever',
  'console',
  'agent',
]

describe('help', () => {
  test.each([[], ...COMMANDS.map((command) => [command])].map((args) => [[...args, '--help']]))(
    'the output of %j fits into 24 lines of 80 columns',
    async (args) => {
      const { code, out, errors } = await runCommand(args)
      expect([code, errors]).toEqual([EXIT.ok, ''])
      expect(out).toMatch(/^Usage: rollcall .*\n\S/)
      const lines = out.split('\n')
      expect(lines.length).toBeLessThanOrEqual(24)
      for (const line of lines) expect(line.length, line).toBeLessThanOrEqual(80)
    },
  )

  test.each(['ignore-probe', 'out-of-service', 'add-instance', 'shift', 'limit-removal', 'release'])(
    'the help of the lever %s fits into 80 columns',
    async (kind) => {
      const { out } = await runCommand(['lever', kind, '--help'])
      expect(out).toContain(`Usage: rollcall lever ${kind}`)
      for (const line of out.split('\n')) expect(line.length, line).toBeLessThanOrEqual(80)
    },
  )

  test('lists all commands', async () => {
    const { out } = await runCommand(['--help'])
    for (const command of COMMANDS) expect(out).toMatch(new RegExp(`^  ${command}\\b.* {2}\\S`, 'm'))
  })

  test('names the flag that lists the exit codes', async () => {
    expect((await runCommand(['--help'])).out).toContain('--exit-codes')
    const { code: exit, out } = await runCommand(['--exit-codes'])
    expect(exit).toBe(EXIT.ok)
    for (const [code, meaning] of Object.entries(EXIT_MEANINGS))
      expect(out).toContain(`  ${code}  ${meaning}\n`)
    expect(Object.keys(EXIT_MEANINGS)).toEqual(Object.values(EXIT).map(String))
  })

  test('the help of a command lists its options', async () => {
    const { out } = await runCommand(['lookup', '--help'])
    for (const option of [
      '--zone',
      '--state',
      '--function',
      '--capability',
      '--socket',
      '--json',
      '--help',
    ]) {
      expect(out).toContain(option)
    }
  })
})

test('--version prints the version of the package', async () => {
  expect(await runCommand(['--version'])).toEqual({ code: 0, out: `${LIBRARY_VERSION}\n`, errors: '' })
})

describe('an invalid command line gives exit code 2 and one line with the reason', () => {
  test.each([
    [[], 'no command'],
    [['konsole'], "unknown command 'konsole' (Did you mean console?)"],
    [['--hepl'], "unknown option '--hepl' (Did you mean --help?)"],
    [['--socket', 'a', 'lever', 'out-of-service', 'Billing', '--version', '1.1.0'], 'unknown option'],
    [['levr', 'out-of-service', 'Billing', '--version', '1.1.0'], "unknown command 'levr'"],
    [['console', 'a', 'b'], 'too many arguments'],
    [['nodes', 'a'], 'too many arguments'],
    [['lookup'], "missing required argument 'name'"],
    [['services', '--zone', 'x'], "unknown option '--zone'"],
    [['watch', 'X', '--count', '0'], 'It must be a whole number, at least 1.'],
    [['watch', 'X', '--count', '1.5'], 'It must be a whole number, at least 1.'],
    [['events', '--count', 'many'], 'It must be a whole number, at least 1.'],
    [['lookup', 'X', '--zone', 'a', '--zone=b'], '--zone is given twice'],
    [['--url', 'http://127.0.0.1:1', 'nodes', '--url', 'http://127.0.0.1:2'], '--url is given twice'],
    [['lever', 'freeze', '--reason', 'a', '--for', '1h', '--for', '2h'], '--for is given twice'],
    [['agent', '--zone', 'a', '--zone', 'b'], '--zone is given twice'],
    [['proxy', '--port', '1', '--port', '2'], '--port is given twice'],
    [['docker', '--name', 'a', '--name', 'b'], '--name is given twice'],
    [['agent', '--join', ''], 'It must not be empty.'],
    [['drain', '--grace-ms', '-1'], 'It must be a number of ms, at least 0.'],
    [['drain', '--settle-ms', ''], 'It must be a number of ms, at least 0.'],
  ])('%j', async (args, message) => {
    const { code, out, errors } = await runCommand(args)
    expect([code, out]).toEqual([EXIT.usage, ''])
    expect(errors).toMatch(/^rollcall: .+; see rollcall --help\n$/)
    expect(errors).toContain(message)
  })

  test('with --json, the reason is JSON', async () => {
    const { code, errors } = await runCommand(['nodes', '--json', '--nodes'])
    expect(code).toBe(EXIT.usage)
    expect(JSON.parse(errors)).toEqual({
      error: {
        code: 'ROLLCALL_INVALID_ARGUMENT',
        message: "unknown option '--nodes'; see rollcall --help",
      },
    })
  })
})

test.each([
  ['--join', 'join'],
  ['--listen', 'listen'],
  ['--advertise', 'advertise'],
  ['--administrator', 'administrators'],
])('%s of an agent takes repeats and commas', async (flag, option) => {
  const runAgent = vi.fn<(flags: { readonly registry: object }) => Promise<void>>()
  const program = buildProgram({
    runAgent,
    attach: () => expect.unreachable(),
    queryConsole: () => expect.unreachable(),
  })
  await program.parseAsync(['agent', flag, 'a, b', '--name', 'n', flag, 'c', '--name', 'n'], { from: 'user' })
  expect(runAgent.mock.lastCall?.[0].registry).toMatchObject({ [option]: ['a', 'b', 'c'], name: 'n' })
})

test.each(['agent', 'proxy', 'docker'])(
  '%s takes --allow-anyone, and a flag that is repeated with the same value',
  async (command) => {
    const runAgent = vi.fn<(flags: { readonly registry: object }) => Promise<void>>()
    const program = buildProgram({
      runAgent,
      attach: () => expect.unreachable(),
      queryConsole: () => expect.unreachable(),
    })
    await program.parseAsync([command, '--zone', 'a', '--allow-anyone', '--zone', 'a'], { from: 'user' })
    expect(runAgent.mock.lastCall?.[0].registry).toMatchObject({ zone: 'a', allowAnyone: true })
  },
)

test.each([
  ['ROLLCALL_ULR', ['nodes', '--socket', '/no/such.sock']],
  ['ROLLCALL_URI', ['console', '/no/such.sock']],
])('the unknown variable %s gets a warning from %j', async (name, args) => {
  vi.stubEnv(name, 'http://127.0.0.1:7780')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect((await runCommand(args)).errors).toMatch(new RegExp(`${name} is unknown.*ROLLCALL_URL`, 's'))
})
