import { once } from 'node:events'
import { get, type IncomingMessage, type ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { serve } from '../../../src/service/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { keptLog } from '../../support/kept-log.ts'

test('after close(), a response that nobody reads is cut after graceMs, and a stream goes on', async () => {
  const { logger, warnings } = keptLog()
  await using registry = await createRegistry({ cluster: CLUSTER, logger })
  const responses: ServerResponse[] = []
  const registration = await serve(registry, { name: 'Files', version: '1.0.0' }, ({ url }, response) => {
    responses.push(response)
    if (url === '/large') response.end(Buffer.alloc(30_000_000))
    else response.write('a')
  })
  const ask = async (path: string) => {
    const [response] = await once(
      get(`http://${registration.instance.address}${path}`, { agent: false }),
      'response',
    )
    return (response as IncomingMessage).on('error', () => undefined)
  }
  const [stream, large] = [await ask('/stream'), await ask('/large')]
  void registry.shutdown({ signals: ['SIGHUP'], graceMs: 11_000 })
  registration.unregister()
  // The limit must not count while the registry is open.
  await sleep(1_000)
  const closedAt = performance.now()
  await registry.close()
  await once(responses[1]!, 'close')
  expect(performance.now() - closedAt).toBeGreaterThanOrEqual(11_000)
  expect(warnings).toEqual([
    expect.stringMatching(/11000 ms.*"Files" cuts 1 response that is still being sent/),
  ])
  responses[0]!.end('b')
  expect(await Promise.all([text(stream), once(registration.server!, 'close')])).toEqual(['ab', []])
  large.destroy()
}, 60_000)
