import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { isProgramMissing } from '../../support/programs.ts'
import { runCommand } from '../run-command.ts'

/** Each returns what Tab offers after a line. Zsh completes only in a terminal, so its two commands are stand-ins. */
const ASK = {
  fish: (line: string) => `complete -C 'rollcall ${line}' | cut -f1`,
  zsh: (line: string) => `words=(rollcall '${line.replaceAll(' ', "' '")}'); CURRENT=$#words
    compadd() { shift; print -l -- \${(M)@:#$words[CURRENT]*} }; $registered`,
}

test.for(['zsh', 'fish'] as const)('%s completes commands and flags', async (shell, { skip }) => {
  skip(isProgramMissing(shell, `the test with ${shell} is skipped`))
  const { out } = await runCommand(['completion', shell])
  const script = shell === 'zsh' ? `compdef() { registered=$1 }\n${out}` : out
  const lines = ['look', 'lookup Orders --z', '--token-file nodes wa', 'lever fr', 'nodes --z']
  const offers = lines.map((line) =>
    execFileSync(shell, ['-c', `${script}\n${ASK[shell](line)}`])
      .toString()
      .trim(),
  )
  expect(offers).toEqual(['lookup', '--zone', 'watch', 'freeze', ''])
})
