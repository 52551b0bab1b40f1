import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { expect, test } from 'vitest'
import { readAgentConfig } from '../../src/cli/agent/agent-config.ts'
import { fileWith } from '../settings/files.ts'
import { lacksHistory } from './project.ts'
import { RELEASES } from './release.ts'

type Reader = typeof readAgentConfig

/** Each has any of the 94 visible characters of ASCII. */
const generated = (seed: number): string =>
  String.fromCodePoint(
    ...createHash('sha512')
      .update(String(seed))
      .digest()
      .map((byte) => 33 + (byte % 94)),
  ).slice(0, 16 * (1 + (seed % 4)))

const PASSWORDS = Array.from({ length: 10_000 }, (_, seed) => generated(seed))
/** Files are slower. These are the first ones, and all that begin like a setting. */
const IN_FILES = PASSWORDS.filter((password, index) => index < 200 || /^[A-Z\d_]+=/.test(password))

async function releasedReader(release: string): Promise<Reader> {
  const archive = fileWith('')
  const folder = dirname(archive)
  execFileSync('git', ['archive', '--output', archive, release, 'src'])
  const files = execFileSync('tar', ['-xvf', archive, '-C', folder], { encoding: 'utf8' }).split('\n')
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'))
  const path = files.find((file) => file.endsWith('/agent-config.ts'))!
  return ((await import(join(folder, path))) as { readAgentConfig: Reader }).readAgentConfig
}

async function read(reader: Reader, secretFile: string | undefined, env = {}) {
  const warnings: string[] = []
  const { registry } = await reader({ registry: {}, http: {}, secretFile }, env, (text) =>
    warnings.push(text),
  )
  const keys = [registry.secret, registry.fallbackSecret ?? []].flat()
  return { keys, warnings, isAlone: warnings.join().includes('joins no other') }
}

test.for(RELEASES.slice(RELEASES.indexOf('06e5e51')))(
  '%s: a password in the variable keeps its keys, and gets no warning',
  async (release, { skip }) => {
    skip(lacksHistory(release))
    const reader = await releasedReader(release)
    for (const password of PASSWORDS) {
      const ours = await read(readAgentConfig, undefined, { ROLLCALL_SECRET: password })
      const theirs = await read(reader, undefined, { ROLLCALL_SECRET: password })
      expect(ours.keys).toContain(password)
      expect(ours, password).toMatchObject({ keys: theirs.isAlone ? [password] : theirs.keys, warnings: [] })
    }
  },
)

test.for(['3b99ea0', ...RELEASES])(
  '%s: a password in a file keeps its keys, unless a warning calls it a setting',
  async (release, { skip }) => {
    skip(lacksHistory(release))
    const reader = await releasedReader(release)
    const path = fileWith('')
    for (const password of IN_FILES) {
      writeFileSync(path, `${password}\n`)
      const ours = await read(readAgentConfig, path)
      if (ours.isAlone) expect(password).toMatch(/^[A-Z][A-Z\d_]{3,}=/)
      else expect(ours.keys).toEqual(expect.arrayContaining((await read(reader, path)).keys))
    }
  },
)
