import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { projectWithPackage } from '../../support/bundled.ts'

/** Runs a script of this folder in a process of its own, and returns the JSON that it prints. */
export async function runScript(script: string, args: readonly string[] = [], env = {}): Promise<unknown> {
  const outfile = join(await projectWithPackage(), `${script}.js`)
  await build({
    entryPoints: [`test/calls/http/${script}.ts`],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url)" },
  })
  const { stdout } = await promisify(execFile)(process.execPath, [outfile, ...args], {
    timeout: 60_000,
    env: { ...process.env, ...env },
  })
  return JSON.parse(stdout)
}
