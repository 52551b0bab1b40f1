import { describe, expect, test } from 'vitest'
import { BODY, GET, nextRequest, RawConnection, PUT } from './raw-connection.ts'
import { useServer } from './server-fixture.ts'

const fixture = useServer()

describe('a connection', () => {
  test('stays open, and pipelined requests are answered in order', async () => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    const put = [PUT, `Content-Length: ${BODY.length}`, '', BODY].join('\r\n')
    const miss = GET.replace('/services', '/lookup/Post')
    connection.write(GET + put + miss + GET.replace('GET', 'HEAD') + put + miss)
    await expect.poll(() => connection.statuses).toEqual([200, 201, 404, 200, 200, 404])
    expect(connection.isClosed).toBe(false)
    connection.socket.destroy()
  })

  test('sends no body after HEAD', async () => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write(GET.replace('GET', 'HEAD'))
    await connection.receive(/\r\n\r\n/)
    expect(connection.text.endsWith('\r\n\r\n')).toBe(true)
    expect(connection.text).toMatch(/^Content-Length: [1-9]/m)
    connection.socket.destroy()
  })

  test('data that is not HTTP is refused, and the server continues', async () => {
    const { port, url } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write('\u0000\u0001 garbage\r\n\r\n')
    await connection.waitForClose()
    expect(connection.statuses).toEqual([400])
    expect((await fetch(`${url}/healthz`)).status).toBe(200)
  })
})

describe('the request body', () => {
  test('is requested with 100 Continue when the headers are valid', async () => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write(PUT, 'Expect: 100-continue', `Content-Length: ${BODY.length}`, '', '')
    await connection.receive(/^HTTP\/1\.1 100 Continue\r\n\r\n/)
    connection.write(BODY)
    await expect.poll(() => connection.statuses).toEqual([100, 201])
    connection.socket.destroy()
  })

  test.each([
    ['a wrong token', PUT.replace('Bearer t', 'Bearer x'), 10, 401],
    ['another type', PUT.replace('application/json', 'text/plain'), 10, 415],
    ['a body that is too long', PUT, 100_000, 413],
  ])('is not requested after %s', async (_, head, length, status) => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write(head, 'Expect: 100-continue', `Content-Length: ${length}`, '', '')
    await expect.poll(() => connection.statuses).toEqual([status])
    expect(connection.text).toMatch(/^Connection: close/m)
    await connection.waitForClose()
    expect(connection.statuses).toEqual([status])
  })

  test('a body with a too high Content-Length is refused before it is sent', async () => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write(PUT, 'Content-Length: 65537', '', '')
    await connection.receive(/^HTTP\/1\.1 413 [^]*ROLLCALL_HTTP_BODY/)
    await connection.waitForClose()
  })

  test('a body without Content-Length is aborted when it exceeds the limit', async () => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write(PUT, 'Transfer-Encoding: chunked', '', '')
    const chunk = `4000\r\n${'x'.repeat(0x4000)}\r\n`
    let sent = 0
    const timer = setInterval(() => {
      if (connection.isClosed || connection.socket.writableNeedDrain) return
      connection.socket.write(chunk)
      sent += chunk.length
    }, 5)
    await connection.receive(/^HTTP\/1\.1 413 [^]*ROLLCALL_HTTP_BODY/)
    await connection.waitForClose()
    clearInterval(timer)
    expect(sent).toBeLessThan(64 * 1_048_576)
  })

  test('a client that sends a too long body before it reads still gets the error response', async () => {
    const { port } = await fixture.serve()
    const bytes = 16 * 1_048_576
    const connection = new RawConnection(port)
    connection.socket.pause()
    connection.write(PUT, `Content-Length: ${bytes}`, '', 'x'.repeat(bytes))
    const response = await nextRequest()
    await expect.poll(() => connection.socket.writableLength).toBe(0)
    await expect.poll(() => response.writableEnded).toBe(true)
    connection.socket.resume()
    await connection.receive(/^HTTP\/1\.1 413 [^]*ROLLCALL_HTTP_BODY/)
    await connection.waitForClose()
  })

  test('a chunked body is read completely', async () => {
    const { port } = await fixture.serve()
    const connection = new RawConnection(port)
    const [one, two] = [BODY.slice(0, 20), BODY.slice(20)]
    const piece = (text: string): string => `${text.length.toString(16)}\r\n${text}\r\n`
    connection.write(PUT, 'Transfer-Encoding: chunked', '', piece(one))
    connection.write(`${piece(two)}0\r\n\r\n`)
    await expect.poll(() => connection.statuses).toEqual([201])
    connection.socket.destroy()
  })

  test('an incomplete body changes nothing', async () => {
    const { port, url } = await fixture.serve()
    const connection = new RawConnection(port)
    connection.write(PUT, `Content-Length: ${BODY.length}`, '', BODY.slice(0, -1))
    const { req } = await nextRequest()
    connection.socket.resetAndDestroy()
    await expect.poll(() => req.closed).toBe(true)
    expect(await (await fetch(`${url}/v1/registrations`)).json()).toEqual({ registrations: [] })
  })
})
