import { text } from 'node:stream/consumers'
import axios from 'axios'
import { request, upgrade, type Dispatcher } from 'undici'
import { expect, test } from 'vitest'
import { dispatcher } from '../../../../src/calls/http/index.ts'
import { addServer, hangs, localRegistry, says } from '../servers.ts'
import { runScript } from '../run-script.ts'

test('every kind of client works', async () => {
  expect(await runScript('every-client')).toEqual({
    request: 5_000_000,
    stream: 5_000_000,
    'fetch of undici': 5_000_000,
    'fetch of Node': 5_000_000,
    'request of undici 7': 5_000_000,
    'fetch of undici 7': 5_000_000,
    'upgrade of undici 7': 'hello',
    composed: '/y',
    with: 'ROLLCALL_CALL_NOVERSION',
    retry: 200,
    timeout: 'ROLLCALL_CALL_TIMEOUT',
    upgrade: 'hello',
    pipelining: ['/a', '/b', '/c'],
    createFetch: 'b',
    proxy: 'b',
  })
})

test('axios calls a service, and gets the answer of the retry', async () => {
  const registry = await localRegistry()
  for (const answer of [says('busy', 503), says('fine')])
    await addServer(registry, answer, { retry: { limit: 1, afterMs: 0 } })
  const services = dispatcher(registry, { balance: 'first' })
  const web = axios.create({
    baseURL: 'http://Web.rollcall',
    adapter: 'fetch',
    fetchOptions: { dispatcher: services },
  })
  expect((await web.get('/items/7')).data).toBe('fine')
  expect((await web.put('/items/7', { size: 3 })).data).toBe('fine')
})

test('a request that undici refuses does not count against the instance', async () => {
  const registry = await localRegistry({ outlierErrors: 1 })
  await addServer(registry, says('fine'))
  const call = request('http://web.rollcall', { dispatcher: dispatcher(registry), headers: { 'a b': 'c' } })
  await expect(call).rejects.toMatchObject({ code: 'UND_ERR_INVALID_ARG' })
  expect(registry.diagnostics().services.outliers).toBe(0)
})

test('an upgrade gives the headers and the socket', async () => {
  const registry = await localRegistry()
  const { server } = await addServer(registry, hangs)
  server.on('upgrade', (_, socket) =>
    socket.end('HTTP/1.1 101 x\r\nConnection: Upgrade\r\nUpgrade: raw\r\n\r\nhello'),
  )
  const { headers, socket } = await upgrade('http://web.rollcall', {
    dispatcher: dispatcher(registry),
    protocol: 'raw',
  })
  expect([headers['upgrade'], await text(socket)]).toEqual(['raw', 'hello'])
})

test('close waits for a running call, and destroy aborts it', async () => {
  const registry = await localRegistry()
  const { requests } = await addServer(registry, hangs)
  const services = dispatcher(registry)
  const call = request('http://web.rollcall', { dispatcher: services }).catch((error: unknown) => error)
  let isClosed = false
  services.close(() => (isClosed = true))
  await expect.poll(() => requests.length).toBe(1)
  expect(isClosed).toBe(false)
  const reason = new Error('enough')
  await services.destroy(reason)
  expect([await call, isClosed]).toEqual([reason, true])
})

test('a request to an ordinary host may have a frozen handler', async () => {
  const registry = await localRegistry()
  const { handle } = await addServer(registry, says('real'))
  const services = dispatcher(registry)
  const status = await new Promise((resolve, reject) => {
    const handler: Dispatcher.DispatchHandler = {
      onRequestStart() {},
      onResponseStart: (_, code) => resolve(code),
      onResponseData() {},
      onResponseEnd() {},
      onResponseError: (_, error) => reject(error),
    }
    const origin = `http://${handle.instance.address}`
    services.dispatch({ origin, path: '/', method: 'GET' }, Object.freeze(handler))
  })
  expect(status).toBe(200)
  await services.close()
})
