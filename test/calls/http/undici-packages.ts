import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { projectWithPackage } from '../../support/bundled.ts'

/** The versions of undici that this Node supports. undici 8 needs Node 22. */
export const UNDICI_PACKAGES = ['undici', ...(parseInt(process.versions.node) >= 22 ? ['undici8'] : [])]

/** Runs a script of this folder with one of them, and returns the JSON that it prints. */
export async function runWith(
  undici: string,
  script: string,
  args: readonly string[] = [],
): Promise<unknown> {
  const outfile = join(await projectWithPackage(), `${script}-${undici}.js`)
  await build({
    entryPoints: [`test/calls/http/${script}.ts`],
    outfile,
    alias: { undici },
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url)" },
  })
  // `execPath` may be another version of Node.
  const { stdout } = await promisify(execFile)(process.argv[0]!, [outfile, ...args], { timeout: 60_000 })
  return JSON.parse(stdout)
}
