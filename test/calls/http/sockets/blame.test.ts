import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { describe, expect, onTestFinished, test } from 'vitest'
import { dispatcher, type FetchOptions } from '../../../../src/calls/http/index.ts'
import {
  addServer,
  echoes,
  localRegistry,
  REFUSING,
  registerWeb,
  resets,
  says,
  type Answer,
} from '../servers.ts'

/** No retries are declared. One error makes an outlier. */
async function setUp(answers: readonly Answer[], options: FetchOptions = {}) {
  const registry = await localRegistry({ outlierErrors: 1 })
  const servers = []
  for (const answer of answers) servers.push(await addServer(registry, answer))
  const services = dispatcher(registry, { balance: 'first', ...options })
  /** Returns the status and the text, or the code of the error. The connection is then free again. */
  const send = (method = 'GET', body: unknown = null): Promise<unknown> =>
    services
      .request({ origin: 'http://web.rollcall', path: '/', method, body: body as null })
      .then(async (response) => `${response.statusCode} ${await response.body.text()}`)
      .catch((error: unknown) => (error as { code: string }).code)
      .finally(() => setImmediate())
  return { registry, servers, send, outliers: () => registry.diagnostics().services.outliers }
}

/** Answers the first request of each connection. */
function onlyFirst(later: Answer = resets): Answer {
  const used = new WeakSet<Socket>()
  return (request, response) => {
    const answer = used.has(request.socket) ? later : echoes
    used.add(request.socket)
    return answer(request, response)
  }
}

describe('a connection that closes when it is used again', () => {
  test.each<[string, Answer]>([
    ['closed', resets],
    ['reset', ({ socket }) => socket.resetAndDestroy()],
  ])('an idempotent request is sent again on a new one, although all others are %s too', async (_, later) => {
    for (const body of [null, 'same', Readable.from(['sa', 'me'])]) {
      const { send, servers, outliers } = await setUp([onlyFirst(later)])
      await Promise.all([send(), send(), send()])
      expect(await send('PUT', body)).toBe(body === null ? '200 PUT /' : '200 PUT / same')
      expect([servers[0]!.requests.length, outliers()]).toEqual([5, 0])
    }
  })

  test('a stream that is still open goes on where it was', async () => {
    const { send, servers } = await setUp([onlyFirst(({ socket }) => socket.destroy())])
    await send()
    const body = new Readable({ read: () => undefined })
    body.push('a')
    const result = send('PUT', body)
    await expect.poll(() => servers[0]!.requests.length).toBe(3)
    for (const chunk of ['b', 'c', null]) body.push(chunk)
    expect(await result).toBe('200 PUT / abc')
  })

  test.each([
    ['a POST', 'POST', () => 'b'],
    ['a long stream', 'PUT', () => Readable.from([Buffer.alloc(70_000)])],
  ])('%s fails, and that does not count against the instance', async (_, method, body) => {
    const { send, servers, outliers } = await setUp([onlyFirst()])
    await send()
    expect(await send(method, body())).toBe('ROLLCALL_CALL_FAILED')
    expect([servers[0]!.requests.length, outliers()]).toEqual([2, 0])
  })

  test.each<[string, Answer, number]>([
    ['the new connection closes too', resets, 3],
    ['a part of a response came', ({ socket }) => socket.end('HTTP/1.1 2'), 2],
  ])('the instance has failed if %s', async (_, later, requests) => {
    let answer = echoes
    const { send, servers, outliers } = await setUp([(...args) => answer(...args)])
    await send()
    answer = later
    expect(await send()).toBe('ROLLCALL_CALL_FAILED')
    expect([servers[0]!.requests.length, outliers()]).toEqual([requests, 1])
  })

  test('another instance gets the request if the server has stopped', async () => {
    const stops: Answer = (request, response) => {
      servers[0]!.server.close()
      return resets(request, response)
    }
    const { send, servers } = await setUp([onlyFirst(stops), echoes])
    await send()
    expect(await send('PUT', Readable.from(['same']))).toBe('200 PUT / same')
    expect(servers[1]!.requests).toHaveLength(1)
  })
})

test('a new connection that closes is a failure, and the request is not sent again', async () => {
  const { send, servers, outliers } = await setUp([resets])
  expect([await send(), servers[0]!.requests.length, outliers()]).toEqual(['ROLLCALL_CALL_FAILED', 1, 1])
})

test.each([304, 204])('a %i with a length is complete at its headers', async (status) => {
  const { send, outliers } = await setUp([says('', status, { 'content-length': '20' })])
  expect([await send(), await send(), outliers()]).toEqual([`${status} `, `${status} `, 0])
})

test.each([
  ['whole', 8, '413 too much'],
  ['cut', 9, 'ROLLCALL_CALL_FAILED'],
])(
  'an early answer to an upload that is %s does not count against the instance',
  async (_, length, result) => {
    const { send, servers, outliers } = await setUp([() => undefined])
    async function* upload(): AsyncIterable<string> {
      const arrived = once(servers[0]!.server, 'request')
      yield 'first'
      const [{ socket }] = (await arrived) as [IncomingMessage]
      socket.write(`HTTP/1.1 413 x\r\ncontent-length: ${length}\r\n\r\ntoo much`)
      socket.resetAndDestroy()
      // This is written before the answer is read.
      yield 'second'
    }
    expect([await send('POST', upload()), outliers()]).toEqual([result, 0])
  },
)

test('a process without file descriptors blames no instance', async () => {
  const error = Object.assign(new Error('too many open files'), { code: 'EMFILE' })
  const { registry, send, outliers } = await setUp([], {
    pool: { connect: (_, done) => queueMicrotask(() => done(error, null)) },
  })
  registerWeb(registry, { address: REFUSING })
  expect([await send(), outliers()]).toEqual(['ROLLCALL_CALL_FAILED', 0])
})

test('a response that arrives while this process stalls is in time', async () => {
  const step = new Int32Array(new SharedArrayBuffer(4))
  const source = `
    const { parentPort, workerData: step } = require('node:worker_threads')
    const server = require('node:http').createServer((_, response) => {
      parentPort.postMessage('request')
      Atomics.wait(step, 0, 0)
      response.end('fine')
    })
    server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port))`
  const worker = new Worker(source, { eval: true, workerData: step, execArgv: [] })
  onTestFinished(() => void worker.terminate())
  const [port] = (await once(worker, 'message')) as [number]
  const { registry, send, outliers } = await setUp([])
  registerWeb(registry, { address: `127.0.0.1:${port}`, timeoutMs: 2_000 })
  const result = send()
  await once(worker, 'message')
  await setImmediate()
  Atomics.store(step, 0, 1)
  Atomics.notify(step, 0)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_300)
  expect([await result, outliers()]).toEqual(['200 fine', 0])
})
