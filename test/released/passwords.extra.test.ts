import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { expect, test } from 'vitest'
import { readAgentConfig } from '../../src/cli/agent/agent-config.ts'
import { fileWith } from '../node/settings/files.ts'
import { lacksHistory, LAST_RELEASE } from './project.ts'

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

const read = async (reader: Reader, secretFile: string | undefined, env = {}): Promise<unknown> =>
  (await reader({ registry: {}, http: {}, secretFile } as never, env, () => undefined)).registry.secret

test('a password in the variable is the same secret as in the last release', async ({ skip }) => {
  skip(lacksHistory(LAST_RELEASE))
  const released = await releasedReader(LAST_RELEASE)
  for (const password of PASSWORDS) {
    const env = { ROLLCALL_SECRET: password }
    expect(await read(readAgentConfig, undefined, env), password).toBe(await read(released, undefined, env))
  }
})

test('a password in a file is the same secret as in the last release, unless it is a setting', async ({
  skip,
}) => {
  skip(lacksHistory(LAST_RELEASE))
  const released = await releasedReader(LAST_RELEASE)
  const path = fileWith('')
  for (const password of IN_FILES) {
    writeFileSync(path, `${password}\n`)
    const ours = read(readAgentConfig, path)
    if (/^[A-Z][A-Z\d_]{3,}=/.test(password)) await expect(ours).rejects.toThrow('line 1, has only comments')
    else expect(await ours, password).toBe(await read(released, path))
  }
})
