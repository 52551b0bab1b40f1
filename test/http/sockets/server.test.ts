import { fork } from 'node:child_process'
import { once } from 'node:events'
import { Server } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { serveHttp } from '../../../src/http/index.ts'
import type { HttpServerOptions } from '../../../src/http/index.ts'
import { bundled } from '../../support/bundled.ts'
import { CountedClock } from '../../support/counted-clock.ts'
import { mockInterfaces } from '../../support/interfaces.ts'
import { SseClient } from '../sse-client.ts'
import { BODY, GET, nextRequest, RawConnection, PUT } from './raw-connection.ts'
import { useServer } from './server-fixture.ts'
import { startStopwatch } from '../../support/stopwatch.ts'

const fixture = useServer()

describe('a server', () => {
  test('responds at its url until it is closed', async () => {
    const { url, port } = await fixture.serve()
    expect(url).toBe(`http://127.0.0.1:${port}`)
    const response = await fetch(`${url}/v1/nodes`)
    expect(await response.json()).toMatchObject({ nodes: [{ self: true }] })
    await fixture.server?.close()
    await expect(fetch(`${url}/v1/nodes`)).rejects.toThrow()
    await fixture.server?.close()
  })

  test('closes at the end of an await using block', async () => {
    let url: string
    {
      await using brief = await serveHttp(fixture.registry, { port: 0 })
      url = brief.url
      expect((await fetch(`${url}/healthz`)).status).toBe(200)
    }
    await expect(fetch(`${url}/healthz`)).rejects.toThrow()
  })

  test('closes with the registry, including open streams and idle connections', async () => {
    const { port } = await fixture.serve()
    const reader = SseClient.open(port, '/v1/events')
    const idle = new RawConnection(port)
    idle.write(GET)
    await idle.receive(/200 OK/)
    await expect.poll(() => reader.names).toEqual(['begin'])
    await fixture.registry.close()
    await idle.waitForClose()
    await expect.poll(() => reader.isClosed).toBe(true)
    expect(reader.parseErrors).toEqual([])
  })

  test('does not wait for an incomplete request when it closes', async () => {
    const { port } = await fixture.serve()
    const slow = new RawConnection(port)
    slow.write(PUT, 'Content-Length: 10', '', '{')
    await nextRequest()
    const elapsedMs = startStopwatch()
    await fixture.server?.close()
    expect(elapsedMs()).toBeLessThan(3_000)
    await slow.waitForClose()
  })

  test('leaves no timer after close', async () => {
    const clock = new CountedClock()
    const { port, url } = await fixture.serve({ clock })
    const events = SseClient.open(port, '/v1/events')
    const headers = { authorization: 'Bearer t', 'content-type': 'application/json' }
    await fetch(`${url}/v1/registrations/mail`, { method: 'PUT', headers, body: BODY })
    await fetch(`${url}/v1/registrations/mail`, { method: 'PUT', body: 'x'.repeat(100_000) })
    await expect.poll(() => events.names).toEqual(['begin'])
    expect(clock.pending).toBeGreaterThan(0)
    await fixture.server?.close()
    await expect.poll(() => [clock.pending, events.isClosed]).toEqual([0, true])
  })

  test('does not start when the registry closes before it listens', async () => {
    const listen = vi.spyOn(Server.prototype, 'listen')
    onTestFinished(() => listen.mockRestore())
    const serving = fixture.serve()
    const closing = fixture.registry.close()
    await expect(serving).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
    await closing
    expect(listen.mock.contexts).toMatchObject([{ listening: false }])
  })

  test('rejects when the port is in use, and removes its listeners', async () => {
    const { port } = await fixture.serve()
    const count = (): number => fixture.registry.tracker.listenerCount('close')
    const before = count()
    await expect(serveHttp(fixture.registry, { port })).rejects.toMatchObject({
      code: 'ROLLCALL_START_FAILED',
      message: expect.stringContaining(`cannot listen on 127.0.0.1, port ${port}`) as string,
    })
    expect(count()).toBe(before)
  })

  test.each<[HttpServerOptions, string]>([
    [{ host: '' }, 'The option host is "": must be an address or a host name'],
    [{ port: 65_536 }, 'The option port is 65536: must be a whole number from 0 to 65535'],
    [{ port: 1.5 }, 'The option port is 1.5: must be a whole number from 0 to 65535'],
    [{ maxConnections: 0 }, 'The option maxConnections is 0: must be a whole number of at least 1'],
    [
      { prot: 1 } as HttpServerOptions,
      'there is no option "prot". The options are token, readToken, adminToken, allowAnyone, page, metrics, hosts, maxBodyBytes, requestsPerSecond, maxStreams, maxStreamsPerAddress, maxRegistrations, maxRegistrationsPerAddress, heartbeatMs, maxBufferBytes, clock, host, port, maxConnections, maxConnectionsPerAddress',
    ],
    [{ maxBodyBytes: 0 }, 'The option maxBodyBytes is 0: must be a whole number of at least 1'],
  ])('rejects %o', async (options, message) => {
    await expect(serveHttp(fixture.registry, options)).rejects.toMatchObject({
      code: 'ROLLCALL_INVALID_ARGUMENT',
      message,
    })
  })

  test('accepts at most maxConnections connections', async () => {
    const { port } = await fixture.serve({ maxConnections: 2, maxConnectionsPerAddress: Infinity })
    const connections = [new RawConnection(port), new RawConnection(port)]
    for (const connection of connections) {
      connection.write(GET)
      await connection.receive(/200 OK/)
    }
    const third = new RawConnection(port)
    third.write(GET)
    await third.waitForClose()
    expect(third.text).toBe('')
    connections[0]?.socket.destroy()
    await expect
      .poll(async () => (await fetch(`${fixture.server?.url ?? ''}/healthz`).catch(() => undefined))?.status)
      .toBe(200)
  })
})

test('a process ends by itself after its registry has closed, despite open connections and leases', async () => {
  const child = fork(await bundled(new URL('server-process.ts', import.meta.url)), { execArgv: [] })
  onTestFinished(() => void child.kill())
  const [port] = (await once(child, 'message')) as [number]
  const events = SseClient.open(port, '/v1/events')
  await expect.poll(() => events.names).toEqual(['begin'])
  const headers = { authorization: 'Bearer t', 'content-type': 'application/json' }
  const put = await fetch(`http://127.0.0.1:${port}/v1/registrations/mail`, {
    method: 'PUT',
    headers,
    body: BODY,
  })
  expect(put.status).toBe(201)
  await expect.poll(() => events.names).toEqual(['begin', 'service_up'])
  child.send('close')
  const [[resources], [code]] = (await Promise.all([once(child, 'message'), once(child, 'exit')])) as [
    [string[]],
    [number],
  ]
  expect(code).toBe(0)
  expect(resources).not.toContain('Timeout')
})

describe('the Host header', () => {
  const statusOf = async (port: number, host: string | undefined): Promise<number | undefined> => {
    const connection = new RawConnection(port)
    connection.write(`GET /v1/nodes HTTP/1.0${host === undefined ? '' : `\r\nHost: ${host}`}\r\n\r\n`)
    await connection.waitForClose()
    return connection.statuses[0]
  }

  test('must be a name of this machine when the server listens on a loopback address', async () => {
    const { port } = await fixture.serve()
    for (const host of ['localhost', `localhost:${port}`, `127.0.0.1:${port}`, `[::1]:${port}`]) {
      expect(await statusOf(port, host), host).toBe(200)
    }
    for (const host of ['evil.example', `evil.example:${port}`, '', undefined]) {
      expect(await statusOf(port, host), host).toBe(403)
    }
  })

  test('can also be one of the option hosts', async () => {
    const { port } = await fixture.serve({ hosts: ['ours.example'], allowAnyone: true })
    expect(await statusOf(port, 'ours.example')).toBe(200)
    expect(await statusOf(port, 'localhost')).toBe(200)
    expect(await statusOf(port, 'any.example')).toBe(403)
  })
})

describe('a read without a token on loopback', () => {
  test.each([
    { 'x-forwarded-for': '203.0.113.9' },
    { 'x-forwarded-for': '127.0.0.1, 203.0.113.9' },
    { 'x-forwarded-for': '203.0.113.9:4711,127.0.0.1' },
    { 'x-forwarded-for': '127.0.0.1', forwarded: 'for=203.0.113.9' },
    { 'x-real-ip': '203.0.113.9' },
    { forwarded: 'proto=https;For="[2001:db8::9]:4711"' },
    { forwarded: 'for=127.0.0.1;host=", for=203.0.113.9' },
    { forwarded: 'for=unknown' },
  ])('is refused with %j, unless it is a probe', async (headers) => {
    const { url } = await fixture.serve()
    const statusOf = async (path: string) => (await fetch(url + path, { headers, method: 'HEAD' })).status
    expect([await statusOf('/v1/nodes'), await statusOf('/healthz')]).toEqual([403, 200])
  })

  test.each([
    [{ allowAnyone: true }, { 'x-forwarded-for': '203.0.113.9' }],
    [{}, { 'x-forwarded-for': '127.0.0.1, ::1' }],
    [{}, { forwarded: 'for="[::1]:4711";host="shop.example";by=203.0.113.9, for=127.0.0.1:80' }],
  ])('is answered with the options %j and %j', async (options, headers) => {
    const { url } = await fixture.serve(options)
    expect((await fetch(`${url}/v1/nodes`, { headers, method: 'HEAD' })).status).toBe(200)
  })

  test('may name another address of this machine only in the feed for Envoy', async () => {
    const { url } = await fixture.serve()
    mockInterfaces()('198.51.100.5', '2001:db8::5')
    const statusFor = async (client: string) => {
      const headers = { 'x-forwarded-for': client, 'content-type': 'application/json' }
      const body = JSON.stringify({ resource_names: ['S'] })
      return (await fetch(`${url}/v3/discovery:endpoints`, { method: 'POST', headers, body })).status
    }
    for (const own of ['198.51.100.5', '::ffff:198.51.100.5', '2001:DB8::5'])
      expect(await statusFor(own)).toBe(200)
    expect(await statusFor('198.51.100.6, 198.51.100.5')).toBe(403)
    const headers = { 'x-forwarded-for': '198.51.100.5' }
    expect((await fetch(`${url}/v1/nodes`, { headers })).status).toBe(403)
  })
})

test('does not listen beyond loopback with only a token for writes', async () => {
  await expect(fixture.serve({ host: '0.0.0.0' })).rejects.toMatchObject({
    code: 'ROLLCALL_INVALID_ARGUMENT',
  })
})
