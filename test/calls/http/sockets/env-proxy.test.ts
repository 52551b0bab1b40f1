import { connect, type AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { runScript } from '../run-script.ts'
import { addServer, localRegistry, says, type TestServer } from '../servers.ts'

test.each([
  [{}, 'direct'],
  [{ NODE_USE_ENV_PROXY: '1' }, 'proxied'],
  [{ NODE_OPTIONS: '--no-warnings --use-env-proxy' }, 'proxied'],
  [{ NODE_USE_ENV_PROXY: '1', NODE_OPTIONS: '--no-use-env-proxy' }, 'direct'],
  [{ NODE_USE_ENV_PROXY: '1', no_proxy: '127.0.0.1' }, 'direct'],
])('with HTTP_PROXY and %o, a dispatcher reaches other hosts as Node does: %s', async (env, way) => {
  const registry = await localRegistry()
  const [other, proxy] = [
    await addServer(registry, says('direct')),
    await addServer(registry, says('proxied')),
  ]
  proxy.server.on('connect', (_, socket) => {
    const inner = connect((proxy.server.address() as AddressInfo).port, '127.0.0.1').on(
      'error',
      () => undefined,
    )
    socket.on('error', () => undefined).write('HTTP/1.1 200 OK\r\n\r\n')
    socket.pipe(inner).pipe(socket)
  })
  const urlOf = ({ handle }: TestServer) => `http://${handle.instance.address}`
  const given = { NODE_USE_ENV_PROXY: '', NODE_OPTIONS: '', no_proxy: '', ...env }
  const all = {
    ...given,
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} ${given.NODE_OPTIONS}`,
    http_proxy: urlOf(proxy),
    // On Windows, both spellings are one variable.
    NO_PROXY: given.no_proxy,
  }
  expect(await runScript('env-proxy', [urlOf(other)], all)).toEqual({
    node: way,
    other: way,
    service: 'direct',
  })
})
