import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { serveHttp } from '../../../src/http/server.ts'
import type { Snapshot } from '../../../src/registry/api/watches.ts'
import { waitFor } from '../../support/wait-for.ts'
import { createSingleRegistry } from '../streams-fixture.ts'

const STREAMS = 100

/** Starts a server without heartbeats, which would find dead connections too. */
async function open(limits: { readonly maxStreams?: number; readonly maxStreamsPerAddress?: number } = {}) {
  const registry = await createSingleRegistry()
  const options = { port: 0, heartbeatMs: 3_600_000, requestsPerSecond: 100_000, maxStreamsPerAddress: 1_000 }
  const { port, url } = await serveHttp(registry, { ...options, ...limits })
  const sockets: Socket[] = []
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy()
    await registry.close()
  })
  /** Opens a watch. Returns the status of the response. */
  const watch = async (): Promise<number> => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined)
    sockets.push(socket)
    socket.write('GET /v1/watch/s HTTP/1.1\r\nHost: localhost\r\n\r\n')
    return Number(String(await once(socket, 'data')).split(' ')[1])
  }
  const watchAll = async (): Promise<void> => {
    while (sockets.length < STREAMS) expect(await watch()).toBe(200)
    // A write to a dead connection would find it.
    await waitFor(() => expect(new Set(sockets.map(({ bytesRead }) => bytesRead)).size).toBe(1))
  }
  return { registry, url, sockets, watch, watchAll }
}

// Other systems limit the queue of a listening socket to less.
test.runIf(process.platform === 'linux')('a busy server lets 800 clients connect at once', async () => {
  const { port } = new URL((await open()).url)
  const clients = `
    let left = 800
    for (let at = left; at > 0; at--) net.connect(${port}, '127.0.0.1', () => --left || process.exit(0))`
  // This process accepts none of them while it waits.
  expect(spawnSync(process.execPath, ['-e', clients], { timeout: 10_000 }).status).toBe(0)
})

test.each([
  [{ maxStreams: STREAMS }, 'destroy'],
  [{ maxStreamsPerAddress: STREAMS }, 'resetAndDestroy'],
] as const)('at %j, a client gets the place of one that left by %s', async (limits, leave) => {
  const { registry, sockets, watch, watchAll } = await open(limits)
  await watchAll()
  for (const at of [STREAMS - 1, 0, STREAMS - 2]) {
    await once(sockets[at]![leave](), 'close')
    await waitFor(() => expect(registry.diagnostics().watches.readers).toBe(STREAMS - 1))
    expect(await watch()).toBe(200)
  }
  expect(await Promise.all([watch(), watch()])).toEqual([503, 503])
})

test('a large snapshot arrives whole', async () => {
  const { registry, url } = await open()
  for (let count = 0; count < 1_201; count++) registry.register({ name: 's', version: `1.0.${count}` })
  let text = ''
  for await (const chunk of (await fetch(`${url}/v1/watch/s`)).body!.pipeThrough(new TextDecoderStream())) {
    if (/\ndata: .*\n\n$/.test((text += chunk))) break
  }
  const snapshot = JSON.parse(text.slice(text.indexOf('data: ') + 6)) as Snapshot
  expect(snapshot).toMatchObject({ service: 's', stale: false, reset: false })
  expect(snapshot.instances).toEqual(JSON.parse(JSON.stringify(registry.lookupAll('s'))))
})
