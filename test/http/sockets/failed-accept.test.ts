import { Server } from 'node:net'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { openConsole } from '../../../src/console/server/console.ts'
import { serveHttp } from '../../../src/http/index.ts'
import { serveProxy } from '../../../src/calls/proxy/index.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'

afterEach(() => vi.restoreAllMocks())

// A test cannot make `accept` fail: at its limit of descriptors, libuv closes the waiting connections by itself.
test.each<[string, (registry: Registry) => Promise<unknown>]>([
  ['The HTTP API', (registry) => serveHttp(registry, { port: 0 })],
  ['The proxy', (registry) => serveProxy(registry, { port: 0, routes: [] })],
  ['The console', async (registry) => openConsole(registry, { path: join(await makeFolder(), 'c.sock') })],
])('%s warns of a connection that it cannot accept, and goes on', async (who, serve) => {
  const listen = vi.spyOn(Server.prototype, 'listen')
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  await serve(await startRegistry())
  const server = listen.mock.contexts[0] as Server
  for (const code of ['ENFILE', 'ENOMEM']) server.emit('error', new Error(`accept ${code}`))
  expect(warn.mock.calls).toEqual([
    [`${who} cannot accept a connection: accept ENFILE`],
    [`${who} cannot accept a connection: accept ENOMEM`],
  ])
  expect(server.listening).toBe(true)
})
