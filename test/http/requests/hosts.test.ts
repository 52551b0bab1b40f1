import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveHttpOptions, resolveServerOptions, type HttpOptions } from '../../../src/http/options.ts'
import { checkHost } from '../../../src/http/requests/hosts.ts'
import { bearer, withHandler } from '../handler-fixture.ts'

const ADDRESSES = ['localhost', 'LOCALHOST:80', '127.0.0.1', '10.0.0.7:7780', '[::1]', '[fd00::7]:7780']
const NAMES = [
  'website.example',
  'localhost.website.example',
  '10.0.0.7.website.example:80',
  '[website.example]',
]

test.each<[HttpOptions, number]>([
  [{}, 403],
  [{ token: 'write-me' }, 403],
  [{ allowAnyone: true }, 403],
  [{ hosts: ['ours.example'] }, 403],
  [{ readToken: 'read-me', hosts: ['ours.example'] }, 403],
  [{ readToken: 'read-me' }, 200],
])('with %j, localhost and IP addresses are accepted, and other names get %i', async (options, status) => {
  await withHandler(async ({ send }) => {
    const statusOf = async (path: string, host: string): Promise<number> =>
      (await send(`GET ${path}`, { headers: { host, ...bearer('read-me') } })).status
    for (const host of ADDRESSES) expect(await statusOf('/v1/nodes', host), host).toBe(200)
    for (const host of NAMES) {
      expect(await statusOf('/v1/nodes', host), host).toBe(status)
      expect([await statusOf('/healthz', host), await statusOf('/readyz', host)]).toEqual([200, 200])
    }
  }, options)
})

test('HTTP/2 names the host in :authority', () => {
  expect(() => checkHost({ ':authority': 'ours.example:443' }, ['ours.example'])).not.toThrow()
  expect(() => checkHost({ ':authority': 'website.example' }, ['ours.example'])).toThrow('"website.example"')
})

test.each(['localhost', '::1', '127.0.0.2', '127.0.0.01', '127.1', 'App.localhost', '::ffff:127.0.0.1'])(
  'a server on %s needs no readToken, and accepts that name',
  (host) => {
    expect(resolveServerOptions({ host }).apiOptions.hosts).toEqual([host.toLowerCase()])
  },
)

test.each(['0.0.0.0', '0', '::', '10.0.0.7', '127.example', 'no name'])(
  'a server on %s needs readToken or allowAnyone',
  (host) => {
    for (const options of [
      {},
      { token: 'write-me', adminToken: 'pull-me' },
      { hosts: ['*'], allowAnyone: false },
    ])
      expect(() => resolveServerOptions({ host, ...options })).toThrow(/readToken.*allowAnyone/)
    for (const options of [{ readToken: 'read-me' }, { allowAnyone: true }])
      expect(resolveServerOptions({ host, ...options }).listen.host).toBe(host)
  },
)

test('a server on loopback with further host names, as behind a proxy, needs readToken or allowAnyone', () => {
  const hosts = ['ours.example']
  expect(() => resolveServerOptions({ hosts, token: 'write-me' })).toThrow(
    /option hosts.*readToken.*allowAnyone/,
  )
  for (const options of [{ readToken: 'read-me' }, { allowAnyone: true }])
    expect(resolveServerOptions({ hosts, ...options }).apiOptions.hosts).toContain('ours.example')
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
  for (const host of accepted) expect(() => checkHost({ host }, hosts)).not.toThrow()
  for (const host of refused) expect(() => checkHost({ host }, hosts)).toThrow('in the option hosts')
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
