import { expect, onTestFinished, test, vi } from 'vitest'
import { optionsFromEnv, withVariables } from '../../../src/node/settings/environment.ts'
import { VARIABLES } from '../../../src/node/settings/variable-names.ts'
import { fileWith } from './files.ts'

const KEY = '9f86d081884c7d659a2feaa0c55ad015'

test('each variable sets its option', () => {
  expect(
    optionsFromEnv({
      ROLLCALL_NAME: 'billing 1',
      ROLLCALL_ZONE: 'Zürich',
      ROLLCALL_CLUSTER: 'shop',
      ROLLCALL_LISTEN: '0.0.0.0:7400-7407',
      ROLLCALL_ADVERTISE: '10.0.0.7:7400',
      ROLLCALL_JOIN: 'dns:rollcall:7400',
      ROLLCALL_REQUIRE_SEED_MAJORITY: 'true',
      ROLLCALL_SECRET: KEY,
      ROLLCALL_PROFILE: 'lan',
      ROLLCALL_IDENTITY_FILE: 'C:\\My Data\\id',
      ROLLCALL_STATE_FILE: '/data/a,b',
      ROLLCALL_ADMINISTRATORS: 'one, two',
      ROLLCALL_SAFE_ROLLOUTS: 'on',
      ROLLCALL_ALLOW_ANYONE: 'yes',
    }),
  ).toStrictEqual({
    name: 'billing 1',
    zone: 'Zürich',
    cluster: 'shop',
    listen: ['0.0.0.0:7400-7407'],
    advertise: ['10.0.0.7:7400'],
    join: ['dns:rollcall:7400'],
    requireSeedMajority: true,
    secret: KEY,
    profile: 'lan',
    identityFile: 'C:\\My Data\\id',
    stateFile: '/data/a,b',
    administrators: ['one', 'two'],
    safeRollouts: true,
    allowAnyone: true,
  })
})

test('the default is the environment of the process', () => {
  vi.stubEnv('ROLLCALL_ZONE', 'a')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(optionsFromEnv().zone).toBe('a')
})

test.each(['', ' ', '""', '\r', undefined])('a variable with the value %j is absent', (value) => {
  const env = Object.fromEntries(Object.values(VARIABLES).map((name) => [name, value]))
  expect(optionsFromEnv(env)).toStrictEqual({})
})

test('the variable of a given option is not read', () => {
  const env = { ROLLCALL_PROFILE: 'fast', ROLLCALL_SECRET: '', ROLLCALL_ZONE: 'a' }
  const given = { profile: 'lan', secret: undefined, zone: undefined, name: undefined }
  expect(withVariables(given, env, expect.unreachable)).toStrictEqual({
    profile: 'lan',
    secret: undefined,
    zone: 'a',
  })
})

test.each([
  '[::1]:1,b:2',
  '[::1]:1, b:2,',
  '[::1]:1 b:2',
  '[::1]:1;b:2',
  '[::1]:1\r\nb:2\r\n',
  '"[::1]:1,b:2"',
  '"[::1]:1","b:2"',
  '["[::1]:1", "b:2"]',
])('%j is a list', (text) => {
  expect(optionsFromEnv({ ROLLCALL_JOIN: text }).join).toEqual(['[::1]:1', 'b:2'])
})

test.each([',', '[]'])('%j is no list', (text) => {
  expect(optionsFromEnv({ ROLLCALL_LISTEN: text })).toStrictEqual({})
})

test.each(['lan\r', ' lan ', '"lan"', "'lan'", 'LAN'])('%j is the profile lan', (text) => {
  expect(optionsFromEnv({ ROLLCALL_PROFILE: text })).toEqual({ profile: 'lan' })
})

test.each([
  [true, ['True', '"true"', 'yes\r', 'ON', '1']],
  [false, ['false', "'FALSE'", 'no', 'off', ' 0 ']],
])('a switch is %s for %j', (requireSeedMajority, texts) => {
  for (const text of texts)
    expect(optionsFromEnv({ ROLLCALL_REQUIRE_SEED_MAJORITY: text })).toEqual({ requireSeedMajority })
})

test('the secret can be in a file, also beside an empty variable', () => {
  const ROLLCALL_SECRET_FILE = fileWith(`# the cluster of the shop\n${KEY}\n`)
  expect(optionsFromEnv({ ROLLCALL_SECRET_FILE })).toEqual({ secret: KEY })
  expect(optionsFromEnv({ ROLLCALL_SECRET_FILE, ROLLCALL_SECRET: '' })).toEqual({ secret: KEY })
})

test.each([
  [{ ROLLCALL_SECRET: '' }, 'ROLLCALL_SECRET is empty'],
  [{ ROLLCALL_SECRET_FILE: ' ' }, 'ROLLCALL_SECRET_FILE is empty'],
  [{ ROLLCALL_SECRET: 'hunter2' }, 'ROLLCALL_SECRET has a secret that is too short'],
  [{ ROLLCALL_SECRET: '$(CLUSTER_SECRET_KEY)' }, 'ROLLCALL_SECRET looks like a placeholder'],
  [{ ROLLCALL_SECRET: KEY, ROLLCALL_SECRET_FILE: 'f' }, 'ROLLCALL_SECRET and ROLLCALL_SECRET_FILE are both'],
  [
    { ROLLCALL_REQUIRE_SEED_MAJORITY: '10' },
    'ROLLCALL_REQUIRE_SEED_MAJORITY must be true or false, not "10"',
  ],
  [{ ROLLCALL_SAFE_ROLLOUTS: 'maybe' }, 'ROLLCALL_SAFE_ROLLOUTS must be true or false, not "maybe"'],
  [{ ROLLCALL_ALLOW_ANYONE: 'all' }, 'ROLLCALL_ALLOW_ANYONE must be true or false, not "all"'],
  [
    { ROLLCALL_ADMINISTRATORS: 'a, Jürgen' },
    'ROLLCALL_ADMINISTRATORS must be a list of node ids, not "Jürgen"',
  ],
  [{ ROLLCALL_PROFILE: 'fast' }, 'ROLLCALL_PROFILE must be one of default, local, lan, wan, not "fast"'],
])('%j is refused', (env, message) => {
  expect(() => optionsFromEnv(env)).toThrow(message)
  expect(() => optionsFromEnv(env)).toThrow(expect.objectContaining({ code: 'ROLLCALL_INVALID_OPTION' }))
})

test.each([
  ['[db:7400 b:7400]', ['db:7400', 'b:7400']],
  ['[[::1]:7400]', ['[::1]:7400']],
  ['[::1]', ['[::1]']],
])('the list %s of a Go template gives its addresses', (ROLLCALL_JOIN, join) => {
  expect(optionsFromEnv({ ROLLCALL_JOIN })).toEqual({ join })
})

test('a name and a zone get composed accents', () => {
  const text = 'Zürich'.normalize('NFD')
  const env = { ROLLCALL_NAME: text, ROLLCALL_ZONE: text, ROLLCALL_STATE_FILE: text }
  expect(optionsFromEnv(env)).toEqual({ name: 'Zürich', zone: 'Zürich', stateFile: text })
})

test.each([
  ['A # B', ['A']],
  ['"A, C" # B', ['A', 'C']],
  ['"A #B"', ['A']],
  ['A # B\r\n# D\nC', ['A', 'C']],
  ['# B', undefined],
  ['["A", "#B"]', ['A']],
  ['["#B", "A"]', ['A']],
  ['["A","# B, D","C"]', ['A', 'C']],
  ['["A # was B", "C"]', ['A', 'C']],
  ["['#B' 'A']", ['A']],
  ['[“#B”, “A”]', ['A']],
  ['"#B", "A"', ['A']],
  ['\'["#B", "A"]\'', ['A']],
  ['\'["#B", "A"]\' # D', ['A']],
  ['["#B"]', undefined],
  ['[‘#B’, ‘A’]', ['A']],
  ['"#B"   "A"', ['A']],
  ['"A", "#B"', ['A']],
  ['[A, #B]', ['A']],
  ['[A, # B, D]', ['A']],
  ['["A", # "B", "D"]', ['A']],
  ['[A] # [B]', ['A']],
  ['[\n  "A", # was "B"\n  # "D",\n  "C"\n]', ['A', 'C']],
  ['A # "x", B', ['A']],
])('the administrators of %j are %j', (text, ids) =>
  expect(optionsFromEnv({ ROLLCALL_ADMINISTRATORS: text }).administrators).toEqual(ids),
)

test.each(["'A # Bob's B and D'", '"A # was "x", B, "y"', '"A ", # ", B', "'A\n# the admins', B\nC'"])(
  'a quote in the comment of %j gives B no right',
  (text) => expect(optionsFromEnv({ ROLLCALL_ADMINISTRATORS: text }).administrators).not.toContain('B'),
)
