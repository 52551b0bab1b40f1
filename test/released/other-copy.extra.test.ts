import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { testWithRelease } from './release.ts'

const USERS = [
  ['console', 'openConsole'],
  ['docker', 'createRegistrar'],
  ['fetch', 'dispatcher'],
  ['fetch', 'createFetch'],
  ['grpc', 'registerResolver'],
  ['http', 'httpHandler'],
  ['http', 'serveHttp'],
  ['metrics', 'collectMetrics'],
  ['opentelemetry', 'observeMetrics'],
  ['presence', 'createPresence'],
  ['proxy', 'serveProxy'],
  ['service', 'createClient'],
  ['service', 'serve'],
]

testWithRelease(
  'every function that takes a registry refuses one of that release, and names the cause',
  async (released) => {
    const present = await projectWithPackage()
    const from = (project: string, name: string) => JSON.stringify(createRequire(`${project}/`).resolve(name))
    const uses = USERS.map(
      ([path, name]) => `await use('${name}', await import(${from(present, `rollcall/${path}`)}))`,
    )
    const program = `
      import { createRegistry } from ${from(released, 'rollcall')}
      const registry = await createRegistry()
      const seen = {}
      async function use(name, exports) {
        try { await exports[name](registry, ...(name === 'createClient' ? [{ name: 'S', version: '1.0.0' }] : [])) } catch ({ code, message }) { seen[name] = code + ': ' + message }
      }
      ${uses.join('\n')}
      await registry.close()
      console.log(JSON.stringify(seen))`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
    const refusal: unknown = expect.stringMatching(
      /^ROLLCALL_INVALID_ARGUMENT: .*another copy of rollcall.*npm ls/s,
    )
    expect(JSON.parse(stdout)).toEqual(Object.fromEntries(USERS.map(([, name]) => [name, refusal])))
  },
)
