import { createHash } from 'node:crypto'
import { truncateSync } from 'node:fs'
import { inspect } from 'node:util'
import { expect, test, vi } from 'vitest'
import { RollcallError } from '../../../src/base/errors.ts'
import { mayBeKey } from '../../../src/base/key-or-name.ts'
import { printValue } from '../../../src/base/validation.ts'
import { splitCreateRegistryOptions } from '../../../src/node/create-options.ts'
import { resolveHttpOptions } from '../../../src/http/options.ts'
import { readBytes } from '../../../src/node/settings/text-file.ts'
import { writeLine } from '../../../src/tracker/log/logger.ts'
import { resolveAccess, resolveNodeOptions } from '../../../src/transports/libp2p/options.ts'
import { swarmKey } from '../../../src/transports/libp2p/stack/swarm-key.ts'
import { loadIdentity } from '../../../src/transports/libp2p/storage/identity-file.ts'
import { runCommand } from '../../cli/run-command.ts'
import { fileWith } from './files.ts'
import { IS_WINDOWS } from '../../support/systems.ts'

const KEY = 'n4bQgYhMfWWaL/qgxVrQFaO/TxsrC4Is0V1sFbDwCgg='
const PATHS = [
  '/run/secrets/rollcall',
  '/vault/secrets/shop2',
  'secrets/shop-cluster',
  './k8s/myClusterSecret',
  'rollcall-9f86d081884c7d65.key',
  '/var/lib/9f86d081884c7d659a2feaa0c55ad015/key',
  'C:\\Program Files\\Shop\\secret',
]

function warningsOf(action: () => unknown): unknown[] {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  try {
    action()
    for (const [, options] of warn.mock.calls) expect(options).toEqual({ code: 'ROLLCALL_INVALID_OPTION' })
    return warn.mock.calls.map(([message]) => message)
  } finally {
    warn.mockRestore()
  }
}

const PUBLISHED = createHash('sha256').update('test').digest()
const refusal = (text: string): unknown =>
  expect.objectContaining({
    code: 'ROLLCALL_INVALID_OPTION',
    message: expect.stringContaining(text) as string,
  })

test.each([
  ...PATHS,
  '/run/secrets/Rollcall',
  '${ROLLCALL_SECRET}',
  '${K8S_X509_A1B2C3D4}',
  'shop-${SECRET:-none}-prod',
  '$SHOP_CLUSTER_SECRET',
  '$env:K8S_SECRET_2',
  '$shopClusterSecret',
  '$(cat /run/secrets/shop)',
  '%ROLLCALL_SECRET%',
  '__ROLLCALL_SECRET__',
  '{{ .Values.secret | quote }}',
  '{{ vault_k8s_x509_a1b2c3 }}',
  ' <your secret here> ',
  'SHOP_GOSSIP_KEY_2',
  '${{ secrets.ROLLCALL }}',
  '/data/shop/gossip',
  'changeme-changeme',
  'put-your-secret-here',
  '$(vault kv get -field=key secret/rollcall)',
  '<output of openssl rand -hex 32>',
  '${ROLLCALL_SECRET:?must be set!}',
  'GOSSIP_ENCRYPTION',
  'deploy/prod/gossip',
])('the secret %s is refused', (secret) => {
  for (const use of [
    () => resolveAccess({ secret: [KEY, secret] }),
    () => resolveAccess({ secret: Buffer.from(secret) }),
    () => resolveNodeOptions({ secret: KEY, fallbackSecret: secret }),
    () => swarmKey(secret),
  ]) {
    expect(use).toThrow(refusal('ecret looks like a placeholder'))
    expect(use).not.toThrow(secret)
  }
})

test.each([PUBLISHED.toString('hex'), `${PUBLISHED.toString('hex').toUpperCase()}\n`, PUBLISHED])(
  'the published key is refused in form %#',
  (secret) => expect(() => resolveAccess({ secret })).toThrow(refusal('secret is an example key')),
)

test.each(['token', 'readToken', 'adminToken'])('a placeholder is refused as %s', (option) => {
  for (const token of ['/run/secrets/admin', 'ROLLCALL_TOKEN', 'changeme', PUBLISHED.toString('hex')])
    expect(() => resolveHttpOptions({ [option]: token })).toThrow(
      /oken (?:looks like a placeholder|is an example)/,
    )
})

test('generated keys are accepted, and are not taken for paths', () => {
  const secret = Array.from({ length: 200 }, (_, seed) => {
    const bytes = createHash('sha256').update(String(seed)).digest().subarray(0, 24)
    const password = String.fromCodePoint(...bytes.map((byte) => 33 + (byte % 94)))
    const keys = [bytes.toString('hex'), bytes.toString('base64'), bytes.toString('base64url'), password]
    return keys.flatMap((key) => [key, `/${key}`, `$${key}`, `<${key}>`])
  }).flat()
  expect(resolveAccess({ secret }).secrets).toHaveLength(secret.length)
  expect(secret.filter((key) => !mayBeKey(key))).toEqual([])
})

test.each([`/tmp/${KEY.slice(5)}`, '/etc/WWaL/qgxVrQFaO/TxsrC4Is0V1s', 'Kx9$mP2!vL8@qR5&x7a.key'])(
  'the random key %s is accepted, although it resembles a path or a name',
  (secret) => expect(resolveAccess({ secret }).secrets).toHaveLength(1),
)

test.each([
  [{}, []],
  [{ token: KEY, readToken: 'other' }, []],
])('the tokens %o give the warnings %j', (options, texts) => {
  expect(warningsOf(() => resolveHttpOptions(options))).toEqual(
    texts.map((text) => expect.stringContaining(text) as string),
  )
})

test.each([
  ['a settings file', () => readBytes(KEY)],
  ['the identity file', () => loadIdentity(`/dev/null/${KEY}`)],
  ['a secret beside a transport', () => splitCreateRegistryOptions({ secret: KEY, transport: {} as never })],
])('a key as %s is not in the error or its cause', async (_, use: () => unknown) => {
  const error = await Promise.resolve()
    .then(use)
    .catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(RollcallError)
  expect(inspect(error)).not.toContain(KEY.slice(0, 12))
})

test.each([
  ...PATHS,
  'secert',
  '/data/billing-7d9f8c6b5d-x2k4q/identity',
  'secrets/APIToken',
  './k8sClusterKey',
  'shop-cluster-secret',
  '$HOME/schlüssel',
])('the missing file %s is named', (path) => {
  expect(() => readBytes(path)).toThrow(IS_WINDOWS ? `"${path}"` : JSON.stringify(path))
})

test.each([`--secret=${KEY}`, '--token=hunter', `-s${KEY}`, KEY])(
  'the argument %s is not printed',
  async (arg) => {
    const { code, errors } = await runCommand(['agent', arg])
    expect(code).toBe(2)
    expect(errors).not.toMatch(/n4bQ|hunter/)
  },
)

test.each([
  ['amqp://me:pw@host:5672/@v', 'amqp://me:***@host:5672/@v'],
  ['redis://:p/w@rd@host', 'redis://:***@host'],
  [`http://me:${KEY}${KEY}@host`, 'http://me:***@host'],
  ['my-service://me:pw@host', 'my-service://me:***@host'],
  ['me:pw@host:7400', 'me:***@host:7400'],
  ['pg://host/db?password=pw&ssl=1', 'pg://host/db?password=***&ssl=1'],
  ['http://host:80/@scope', 'http://host:80/@scope'],
  ['service://shop:billing/ada@example.com', 'service://shop:billing/ada@example.com'],
  ['http://[::1]/@scope', 'http://[::1]/@scope'],
])('logs and errors show %s as %s', (address, shown) => {
  const info = vi.fn()
  writeLine({ ...console, info }, 'info', `at ${address} (${address})`)
  expect(info).toHaveBeenCalledWith(`at ${shown} (${shown})`)
  expect(new RollcallError('ROLLCALL_CALL_FAILED', address).message).toBe(shown)
  expect(printValue(address)).toBe(`"${shown}"`)
})

test('the cause keeps its code also when the path is hidden', () => {
  expect(() => readBytes(KEY)).toThrow(/hidden.*Give the path/)
  for (const path of [KEY, 'secert'])
    expect(() => readBytes(path)).toThrow(
      expect.objectContaining({ cause: expect.objectContaining({ code: 'ENOENT' }) as unknown }),
    )
})

test('a huge identity file is refused', async () => {
  const path = fileWith('')
  truncateSync(path, 2 ** 29)
  await expect(loadIdentity(path)).rejects.toMatchObject({
    code: 'ROLLCALL_IDENTITY_FILE',
    message: `identity file ${path} is too large: it must have at most 4 MiB`,
  })
})

test('a usage error still names the flag, and the wrong value of a known flag', async () => {
  expect((await runCommand(['agent', `--secret=${KEY}`])).errors).toContain("unknown option '--secret'")
  expect((await runCommand(['nodes', '--http-timeout-ms', '99999999999'])).errors).toContain('99999999999')
})
