import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { callFaultyServers, LIGHT_LOAD } from '../../http/faulty-servers.ts'
import { registerWeb, says } from '../../http/servers.ts'
import { clientOfProxy } from '../proxy-client.ts'
import { proxyTo } from './proxy-fixture.ts'

// The proxy makes its calls as `rollcall/fetch` does, so this shows it for both.
test('no request fails while the servers restart in turn', async () => {
  const { failures, requests } = await callFaultyServers({
    ...LIGHT_LOAD,
    fault: 'restarted',
    client: clientOfProxy,
  })
  expect(failures).toEqual([])
  expect(requests).toBeGreaterThanOrEqual(LIGHT_LOAD.minRequests)
})

test('no request fails while instances and routes change all the time', async () => {
  const { registry, proxy, servers } = await proxyTo([says('fine')], { routes: [{ service: 'Web' }] })
  let { handle } = servers[0]!
  const { address } = handle.instance
  const statuses: number[] = []
  const callers = Array.from({ length: 4 }, async () => {
    while (statuses.length < 200) statuses.push((await fetch(proxy.url, { method: 'HEAD' })).status)
  })
  let changes = 0
  for (; statuses.length < 200; changes++) {
    const previous = handle
    handle = registerWeb(registry, { address })
    previous.unregister()
    proxy.setRoutes([{ service: 'Web', name: `route ${changes}` }])
    await setImmediate()
  }
  await Promise.all(callers)
  expect([new Set(statuses), changes > 50]).toEqual([new Set([200]), true])
})
