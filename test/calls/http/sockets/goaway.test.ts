import { once } from 'node:events'
import { constants, createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createFetch } from '../../../../src/calls/http/index.ts'
import { localRegistry, registerWeb } from '../servers.ts'

const { NGHTTP2_NO_ERROR, NGHTTP2_INTERNAL_ERROR, NGHTTP2_REFUSED_STREAM } = constants
const ignore = () => undefined

/** Two instances. The first gets the calls, and has a connection. `onPost` replaces its answer to a POST. */
async function setUp(onPost?: (stream: ServerHttp2Stream, server: Http2Server) => unknown) {
  const registry = await localRegistry({ outlierErrors: Infinity })
  const posts: string[] = []
  const servers: Http2Server[] = []
  for (const name of ['first', 'second']) {
    const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
      stream.on('error', ignore)
      if (headers[':method'] === 'POST') posts.push(name)
      if (headers[':method'] === 'POST' && name === 'first' && onPost) return onPost(stream, server)
      stream.respond()
      void text(stream).then((body) => stream.end(`${name} ${body.length}`), ignore)
    })
    server.on('connection', (socket: Socket) => sockets.push(socket))
    const sockets: Socket[] = []
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => {
      server.close()
      for (const socket of sockets) socket.destroy()
    })
    servers.push(server)
    registerWeb(registry, { address: `127.0.0.1:${(server.address() as AddressInfo).port}` })
  }
  const call = createFetch(registry, { pool: { useH2c: true, connections: 1 }, balance: 'first' })
  expect(await (await call('service://Web')).text()).toBe('first 0')
  const post = (body: RequestInit['body']) =>
    call('service://Web', { method: 'POST', body, duplex: 'half' }).then(
      (response) => response.text(),
      (error: unknown) => (error as { code: string }).code,
    )
  return { first: servers[0], posts, post }
}

describe.each<[string, () => RequestInit['body'], number]>([
  ['no body', () => null, 0],
  ['a string', () => 'order', 5],
  ['a long body', () => Buffer.alloc(200_000), 200_000],
  ['a stream', () => ReadableStream.from([Buffer.from('order')]), 5],
])('a POST with %s', (_, body, length) => {
  test('that crosses the GOAWAY of a closing server goes to another instance, once', async () => {
    const { first, posts, post } = await setUp()
    first.close()
    const results = await Promise.all(Array.from({ length: 5 }, () => post(body())))
    expect(results).toEqual(Array(5).fill(`second ${length}`))
    expect(posts).toEqual(Array(5).fill('second'))
  })

  test.each([NGHTTP2_NO_ERROR, NGHTTP2_INTERNAL_ERROR])(
    'that a GOAWAY with code %i refuses goes to another instance',
    async (code) => {
      const { post } = await setUp((stream, server) => {
        stream.session?.goaway(code, (stream.id ?? 0) - 2)
        server.close()
      })
      expect(await post(body())).toBe(`second ${length}`)
    },
  )

  test.each([NGHTTP2_INTERNAL_ERROR, NGHTTP2_REFUSED_STREAM])(
    'that a GOAWAY with code %i includes is never sent again',
    async (code) => {
      const { posts, post } = await setUp((stream) => stream.session?.goaway(code, stream.id))
      expect([await post(body()), posts]).toEqual(['ROLLCALL_CALL_FAILED', ['first']])
    },
  )
})

test('a POST that was refused, and then accepted on a new connection, is not sent a third time', async () => {
  const { posts, post } = await setUp((stream) => {
    if (posts.length === 1) stream.session?.goaway(NGHTTP2_NO_ERROR, (stream.id ?? 0) - 2)
    else stream.session?.destroy(new Error('a crash'))
  })
  expect([await post('order'), posts]).toEqual(['ROLLCALL_CALL_FAILED', ['first', 'first']])
})
