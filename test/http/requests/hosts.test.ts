import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveHttpOptions } from '../../../src/http/options.ts'
import { checkHost, defaultHosts } from '../../../src/http/requests/hosts.ts'

const LOOPBACK = ['localhost', '127.0.0.1', '[::1]']

test.each([
  ['127.0.0.1', LOOPBACK],
  ['localhost', LOOPBACK],
  ['::1', LOOPBACK],
  ['127.0.0.2', [...LOOPBACK, '127.0.0.2']],
  ['127.0.0.01', [...LOOPBACK, '127.0.0.01']],
  ['App.localhost', [...LOOPBACK, 'app.localhost']],
  ['::ffff:127.0.0.1', [...LOOPBACK, '[::ffff:127.0.0.1]', '[::ffff:7f00:1]']],
  ['0.0.0.0', undefined],
  ['::', undefined],
  ['10.0.0.7', undefined],
  ['127.example', undefined],
])('a server that listens on %s accepts the hosts %o', (host, names) => {
  expect(defaultHosts(host)).toEqual(names)
})

test.each([
  ['*', ['example.com', '[::1]:7780'], []],
  [
    '*.Example.com',
    ['a.example.com', 'A.b.example.com:80'],
    ['example.com', 'an-example.com', 'a.example.com.test'],
  ],
])('the host %s accepts %j, and refuses %j', (pattern, accepted, refused) => {
  const { hosts } = resolveHttpOptions({ hosts: [pattern] })
  for (const host of accepted) expect(() => checkHost(host, hosts)).not.toThrow()
  for (const host of refused) expect(() => checkHost(host, hosts)).toThrow('see the option hosts')
})

test.each(['a.test,b.test', '.example.com', '10.0.*', '*example.com'])(
  'the host %j gives a warning',
  (host) => {
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warn.mockRestore())
    resolveHttpOptions({ hosts: ['localhost', '*', '*.example.com', host] })
    expect(warn.mock.calls).toEqual([
      [expect.stringContaining(`"${host}"`), { code: 'ROLLCALL_INVALID_OPTION' }],
    ])
  },
)
