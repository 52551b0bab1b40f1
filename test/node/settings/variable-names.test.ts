import { expect, onTestFinished, test, vi } from 'vitest'
import { optionsFromEnv } from '../../../src/node/settings/environment.ts'
import { warnOfUnknownVariables, type Env } from '../../../src/node/settings/variable-names.ts'

function warningsOf(env: Env): string[] {
  const warnings: string[] = []
  warnOfUnknownVariables(env, (message) => warnings.push(message))
  return warnings
}

test.each([
  ['ROLLCALL_SECRETS', 'ROLLCALL_SECRET'],
  ['ROLLCALL_SECRETFILE', 'ROLLCALL_SECRET_FILE'],
  ['ROLLCALL_JION', 'ROLLCALL_JOIN'],
  ['rollcall_zone', 'ROLLCALL_ZONE'],
  ['ROLLCALL_JOIN_PORT', 'ROLLCALL_JOIN'],
])('%s gets a warning that names %s', (name, nearest) => {
  expect(warningsOf({ [name]: '7400' })).toEqual([
    `The variable ${name} is unknown, and has no effect. The nearest known name is ${nearest}`,
  ])
})

test('a known variable gets no warning', () => {
  expect(warningsOf({ ROLLCALL_JOIN: 'a:1', ROLLCALL_URL: '', ROLLCALL_TEST_SEED: '2' })).toEqual([])
})

test('a value that has slipped into the name is not printed', () => {
  expect(warningsOf({ 'ROLLCALL_SECRET: hunter2': '' })).toEqual([
    expect.stringContaining('ROLLCALL_SECRET… is unknown'),
  ])
})

test('optionsFromEnv warns once, however often it reads the variables', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const env = { ROLLCALL_SEEDS: 'a:1', ROLLCALL_UNSET: undefined, MY_ROLLCALL_SEEDS: 'a:1' }
  expect([optionsFromEnv(env), optionsFromEnv(env)]).toEqual([{}, {}])
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining('ROLLCALL_SEEDS'), { code: 'ROLLCALL_INVALID_OPTION' }],
  ])
})

test.each(['ROLLCALL', 'ROLLCALL_SEEDS', 'ROLLCALL_AGENT_2'])(
  'the variables of the Kubernetes Service %s get no warning',
  (service) => {
    const env = {
      [`${service}_SERVICE_HOST`]: '10.96.0.12',
      [`${service}_SERVICE_PORT`]: '7400',
      [`${service}_SERVICE_PORT_HTTP_API`]: '7780',
      [`${service}_PORT`]: 'tcp://10.96.0.12:7400',
      [`${service}_PORT_7400_TCP`]: 'tcp://10.96.0.12:7400',
      [`${service}_PORT_7400_TCP_PROTO`]: 'tcp',
      [`${service}_PORT_7400_TCP_PORT`]: '7400',
      [`${service}_PORT_53_UDP_ADDR`]: '10.96.0.12',
    }
    expect(warningsOf(env)).toEqual([])
  },
)
