import { expect, test } from 'vitest'
import { makeCertificate } from '../../../support/certificate.ts'
import { runScript } from '../run-script.ts'

test.each(['HTTP/1.1', 'TLS', 'HTTP/2'])('calls and the proxy work over %s', async (protocol) => {
  const { folder } = await makeCertificate('DNS:web.internal')
  const ofEachClient = {
    gzip: [protocol === 'HTTP/2' ? 'HTTP/2.0' : 'HTTP/1.1', ['a=1', 'b=2']],
    redirect: 'token',
    large: 3_000_000,
    notModified: 304,
    early: 'too much',
    resent: 'again',
  }
  expect(await runScript('every-protocol', [protocol, folder])).toEqual({
    createFetch: ofEachClient,
    'fetch of undici': ofEachClient,
    proxy: ofEachClient,
    goAway: 200,
    location: 'http://web.rollcall/who',
    webSocket: expect.stringMatching(/^HTTP\/1.1 101 [^]*hello$/) as string,
    oddHeaders: expect.stringMatching(/^HTTP\/1.1 200 /) as string,
    outliers: 0,
    crashes: [true, true],
  })
})

test('HTTP/2 shares a connection, sends refused requests again, and finishes accepted ones at a stop', async () => {
  const orders = Array<string>(10).fill('order')
  expect(await runScript('http2')).toEqual({
    renewing: ['order', 1],
    many: orders,
    elsewhere: ['order', 'stream'],
    again: 'stream',
    always: 'ROLLCALL_CALL_FAILED',
    stopping: orders,
  })
})
