import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import { readAgentConfig } from '../../../src/cli/agent/agent-config.ts'
import type { AgentConfig, AgentFlags } from '../../../src/cli/agent/agent-config.ts'
import { makeFolder } from '../../console/fixtures.ts'

const NO_FLAGS: AgentFlags = {
  config: undefined,
  secretFile: undefined,
  tokenFile: undefined,
  readTokenFile: undefined,
  console: undefined,
  logLevel: undefined,
  registry: {},
  http: {},
}

const KEY = '9f86d081884c7d659a2feaa0c55ad015'

let folder = ''
let warnings: string[] = []

beforeEach(async () => {
  folder = await makeFolder()
  warnings = []
})

async function createFile(name: string, content: unknown): Promise<string> {
  const path = join(folder, name)
  await writeFile(path, typeof content === 'string' ? content : JSON.stringify(content))
  return path
}

const read = (flags: Partial<AgentFlags>, env: NodeJS.ProcessEnv = {}): Promise<AgentConfig> =>
  readAgentConfig({ ...NO_FLAGS, ...flags }, env, (message) => warnings.push(message))

const errorWith = (code: string, message: string): unknown =>
  expect.objectContaining({ code, message: expect.stringContaining(message) as string })

test('without flags there are no options and no console, and the log level is info', async () => {
  expect(await read({})).toEqual({ registry: {}, http: {}, console: undefined, logLevel: 'info' })
})

test('safeRollouts and administrators come from the file, unless a variable sets them', async () => {
  const inFile = { safeRollouts: true, administrators: ['a'] }
  const config = await createFile('config.json', inFile)
  const withVariables = async (ROLLCALL_SAFE_ROLLOUTS: string, ROLLCALL_ADMINISTRATORS: string) =>
    (await read({ config }, { ROLLCALL_SAFE_ROLLOUTS, ROLLCALL_ADMINISTRATORS })).registry
  expect(await withVariables('false', 'b,c')).toEqual({ safeRollouts: false, administrators: ['b', 'c'] })
  expect(await withVariables('', '')).toEqual(inFile)
  await expect(withVariables('maybe', 'b')).rejects.toThrow('ROLLCALL_SAFE_ROLLOUTS must be true or false')
})

test('the config file has options of createRegistry, http and console; flags have priority', async () => {
  const config = await createFile('config.json', {
    name: 'from-file',
    zone: 'a',
    http: { port: 1, host: '::1' },
    console: 'c.sock',
    logLevel: 'warn',
  })
  expect(await read({ config })).toEqual({
    registry: { name: 'from-file', zone: 'a' },
    http: { port: 1, host: '::1' },
    console: { path: 'c.sock' },
    logLevel: 'warn',
  })
  const flags = {
    config,
    registry: { name: 'from-flag', zone: undefined },
    http: { port: 0 },
    console: true,
    logLevel: 'debug',
  } as const
  expect(await read(flags)).toEqual({
    registry: { name: 'from-flag', zone: 'a' },
    http: { port: 0, host: '::1' },
    console: {},
    logLevel: 'debug',
  })
})

test('the token file has priority over the environment, and the environment over the config file', async () => {
  const config = await createFile('config.json', { http: { token: 'c', readToken: 'c' } })
  const tokenFile = await createFile('token', 'f\n')
  const readTokenFile = await createFile('read-token', 'f\r\n')
  const env = { ROLLCALL_TOKEN: 'e', ROLLCALL_READ_TOKEN: 'e' }
  const tokens = async (...args: Parameters<typeof read>): Promise<unknown[]> => {
    const { http } = await read(...args)
    return [http?.token, http?.readToken]
  }
  expect(await tokens({ config })).toEqual(['c', 'c'])
  expect(await tokens({ config }, env)).toEqual(['e', 'e'])
  expect(await tokens({ config, tokenFile }, env)).toEqual(['f', 'e'])
  expect(await tokens({ config, readTokenFile }, env)).toEqual(['e', 'f'])
})

test('variables have priority over the config file, and flags over variables', async () => {
  const inFile = { name: 'c', zone: 'c', cluster: 'c', secret: 'c', fallbackSecret: 'c' }
  const config = await createFile('config.json', inFile)
  const env = { ROLLCALL_NAME: 'e', ROLLCALL_ZONE: 'e', ROLLCALL_CLUSTER: '', ROLLCALL_SECRET: KEY }
  const { registry } = await read({ config, registry: { name: 'f', zone: undefined } }, env)
  expect(registry).toEqual({ name: 'f', zone: 'e', cluster: 'c', secret: KEY })
})

test('a variable that is not needed cannot stop the start', async () => {
  const secretFile = await createFile('secret', `${KEY}\n`)
  const env = { ROLLCALL_SECRET: 'short', ROLLCALL_PROFILE: 'fast', ROLLCALL_TOKEN: '' }
  const role = { name: 'proxy', options: {} } as const
  const { registry } = await read({ secretFile, role, registry: { profile: 'lan' } }, env)
  expect([registry, warnings]).toEqual([{ secret: KEY, profile: 'lan' }, []])
})

test.each(['ROLLCALL_SECRET', 'ROLLCALL_SECRET_FILE'])(
  'an empty %s is an error, unless the config file has the secret',
  async (name) => {
    const env = { [name]: '', ROLLCALL_ALLOW_ANYONE: 'true' }
    await expect(read({}, env)).rejects.toEqual(errorWith('ROLLCALL_INVALID_OPTION', `${name} is empty`))
    const config = await createFile('config.json', { secret: KEY })
    expect((await read({ config }, env)).registry.secret).toBe(KEY)
  },
)

test.each([
  ['the flag', { allowAnyone: true }, {}, { http: { allowAnyone: false } }, [true, true]],
  ['the variable', {}, { ROLLCALL_ALLOW_ANYONE: '1' }, {}, [true, true]],
  ['the variable that says no', {}, { ROLLCALL_ALLOW_ANYONE: '0' }, { allowAnyone: true }, [false, false]],
  ['the file', {}, {}, { allowAnyone: true }, [true, true]],
  ['http in the file', {}, {}, { http: { allowAnyone: true } }, [undefined, true]],
  ['the file, except http', {}, {}, { allowAnyone: true, http: { allowAnyone: false } }, [true, false]],
])('allowAnyone of the node and of the HTTP API comes from %s', async (_, flags, env, file, expected) => {
  const { registry, http } = await read({ registry: flags, config: await createFile('c.json', file) }, env)
  expect([registry.allowAnyone, http?.allowAnyone]).toEqual(expected)
})

test('an empty token is an error', async () => {
  await expect(read({}, { ROLLCALL_READ_TOKEN: '' })).rejects.toThrow('ROLLCALL_READ_TOKEN must not be empty')
})

test('an unknown variable gets a warning', async () => {
  await read({}, { ROLLCALL_TOKN: 'hunter2' })
  expect(warnings).toEqual([expect.stringMatching(/ROLLCALL_TOKN is unknown.* ROLLCALL_TOKEN$/)])
})

test('a list in the config file can be a text with commas', async () => {
  const config = await createFile('config.json', { join: 'a:1, b:2', administrators: 'x,y', name: 'a,b' })
  expect((await read({ config })).registry).toEqual({
    join: ['a:1', 'b:2'],
    administrators: ['x', 'y'],
    name: 'a,b',
  })
})

test.each([
  [true, {}],
  [false, undefined],
  ['false', undefined],
  ['No', undefined],
  ['0', undefined],
  ['true', {}],
  ['./false', { path: './false' }],
  ['c.sock', { path: 'c.sock' }],
])('the option console can be %j', async (value, options) => {
  expect((await read({ config: await createFile('c.json', { console: value }) })).console).toEqual(options)
  if (value !== false) expect((await read({ console: value })).console).toEqual(options)
})

describe('invalid files and options are rejected', () => {
  test.each([
    ['not JSON', '{', 'ROLLCALL_CONFIG_FILE', 'must contain valid JSON'],
    ['not an object', '[]', 'ROLLCALL_CONFIG_FILE', 'must contain a JSON object'],
    ['http', { http: 7780 }, 'ROLLCALL_INVALID_OPTION', 'http must be an object, not 7780'],
    ['console', { console: 1 }, 'ROLLCALL_INVALID_OPTION', 'console must be a path, true or false, not 1'],
    [
      'logLevel',
      { logLevel: 'loud' },
      'ROLLCALL_INVALID_OPTION',
      'logLevel must be one of debug, info, warn, error, not "loud"',
    ],
    [
      'logger',
      { logger: {} },
      'ROLLCALL_INVALID_OPTION',
      'the option "logger" cannot be set in a file, only in code',
    ],
    [
      'clock',
      { http: { clock: {} } },
      'ROLLCALL_INVALID_OPTION',
      'the option "clock" cannot be set in a file, only in code',
    ],
  ])('%s', async (_, content, code, message) => {
    await expect(read({ config: await createFile('config.json', content) })).rejects.toEqual(
      errorWith(code, message),
    )
  })

  test.each(['config', 'secretFile', 'tokenFile', 'readTokenFile'] as const)(
    '%s does not exist',
    async (flag) => {
      const path = join(folder, 'absent')
      await expect(read({ [flag]: path })).rejects.toEqual(
        errorWith('ROLLCALL_CONFIG_FILE', 'cannot be read'),
      )
      await expect(read({ [flag]: path })).rejects.toThrow(path.slice(0, 20))
    },
  )

  test.each(['secretFile', 'tokenFile', 'readTokenFile'] as const)('%s is empty', async (flag) => {
    const path = await createFile('empty', '\n')
    await expect(read({ [flag]: path })).rejects.toEqual(
      errorWith('ROLLCALL_CONFIG_FILE', 'must not be empty'),
    )
  })
})

test('the administrators come from the config file, and the token for levers from a file or the environment', async () => {
  const config = await createFile('config.json', { administrators: ['a'], http: { adminToken: 'config' } })
  const env = { ROLLCALL_ADMIN_TOKEN: 'env' }
  const adminTokenFile = await createFile('token', 'file\n')
  expect(await read({ config })).toMatchObject({
    registry: { administrators: ['a'] },
    http: { adminToken: 'config' },
  })
  expect((await read({ config }, env)).http).toEqual({ adminToken: 'env' })
  expect((await read({ config, adminTokenFile }, env)).http).toEqual({ adminToken: 'file' })
})
