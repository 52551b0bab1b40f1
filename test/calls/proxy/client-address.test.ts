import { expect, test } from 'vitest'
import { clientAddress } from '../../../src/calls/proxy/headers.ts'
import { resolveProxyOptions } from '../../../src/calls/proxy/options.ts'

const { isTrusted } = resolveProxyOptions({ routes: [], trustedProxies: ['10.0.0.0/8'] })

test.each([
  [{}, '10.0.0.1'],
  [{ 'x-forwarded-for': '' }, '10.0.0.1'],
  [{ 'x-forwarded-for': '192.0.2.9, 192.0.2.1,10.0.0.2' }, '192.0.2.1'],
  [{ 'x-forwarded-for': '10.0.0.3, 10.0.0.2' }, '10.0.0.3'],
  [{ 'x-forwarded-for': '192.0.2.1:50123, ::ffff:10.0.0.2' }, '192.0.2.1'],
  [{ 'x-forwarded-for': '2001:DB8::1' }, '2001:db8::1'],
  [{ 'x-forwarded-for': '192.0.2.1', forwarded: 'for=192.0.2.9' }, '192.0.2.1'],
  [{ forwarded: 'for=192.0.2.9, proto=https;For="[2001:db8::1]:4711", for=10.0.0.2;by=x' }, '2001:db8::1'],
  [{ forwarded: 'for=_hidden' }, '_hidden'],
  [{ 'x-real-ip': '192.0.2.1' }, '192.0.2.1'],
])('behind a trusted proxy, the client of %j is %s', (headers, address) => {
  expect(clientAddress(headers, '10.0.0.1', isTrusted)).toBe(address)
  expect(clientAddress(headers, '192.0.2.200', isTrusted)).toBe('192.0.2.200')
})
