import { execFileSync } from 'node:child_process'
import { Command } from 'commander'
import { expect, test } from 'vitest'
import { completionScript } from '../../../src/cli/completion.ts'
import { EXIT } from '../../../src/cli/exit.ts'
import { runCommand } from '../run-command.ts'
import { onUnix } from '../../support/systems.ts'

/** Asks bash what Tab offers after these words. It calls the function that the script has registered. */
function completeInBash(script: string, line: string): string[] {
  const ask = `COMP_WORDS=(rollcall "$@"); COMP_CWORD=$#
    $(complete -p rollcall | sed -E 's/.*-F ([^ ]+).*/\\1/'); echo "\${COMPREPLY[@]}"`
  const out = execFileSync('bash', ['-c', `${script}\n${ask}`, 'bash', ...line.split(' ')])
  return out.toString().match(/\S+/g) ?? []
}

onUnix('Unix shell').each([
  ['look', ['lookup']],
  ['--u', ['--url']],
  // Bash splits a word at each colon.
  ['--url http : //host : 7780 no', ['nodes']],
  ['--token-file nodes wa', ['watch']],
  ['lookup Orders --z', ['--zone']],
  ['lookup --zone ', []],
  ['lookup no', []],
  ['nodes --z', []],
  ['proxy --ro', ['--routes']],
  ['completion ', ['bash', 'zsh', 'fish']],
])('bash completes "%s" with %j', async (line, expected) => {
  const { out } = await runCommand(['completion', 'bash'])
  expect(completeInBash(out, line)).toEqual(expected)
})

onUnix('Unix shell')('a new command appears by itself, also below another command', () => {
  const program = new Command('rollcall')
  program.command('brew').command('tea').option('--cups <n>')
  const script = completionScript(program, 'bash')
  expect(completeInBash(script, 'brew ')).toEqual(['tea'])
  expect(completeInBash(script, 'brew tea -')).toEqual(['--cups', '--help'])
  for (const shell of ['zsh', 'fish'] as const) {
    expect(completionScript(program, shell)).toContain('rollcall/brew/tea/--cups')
  }
})

test('an unknown shell is an error that lists the known ones', async () => {
  const { code, errors } = await runCommand(['completion', 'csh'])
  expect(code).toBe(EXIT.usage)
  expect(errors).toContain('bash, zsh, fish')
})
