import { expect, test } from 'vitest'
import { resultOf } from '../../../base/sockets/program.ts'

test('the signal of a Request that nobody keeps ends the body of another host', async () => {
  const end = await resultOf(`
    import { once } from 'node:events'
    import { createServer } from 'node:http'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { createRegistry } from 'rollcall'
    import { createFetch } from 'rollcall/fetch'
    async function listen(handler) {
      const server = createServer(handler)
      await once(server.listen(0, '127.0.0.1'), 'listening')
      return '127.0.0.1:' + server.address().port
    }
    const other = await listen((_, response) => response.write('half'))
    const address = await listen((_, response) => response.writeHead(302, { location: 'http://' + other }).end())
    const registry = await createRegistry()
    registry.register({ name: 'Web', version: '1.0.0', address })
    const client = createFetch(registry)
    const [controller, began] = [new AbortController(), Promise.withResolvers()]
    const call = () => client(new Request('service://Web', { signal: controller.signal }))
    const end = call().then((response) => (began.resolve(), response.text())).catch(({ name }) => name)
    await began.promise
    for (let n = 0; n < 5; n++) await sleep(10).then(gc)
    controller.abort()
    console.log(JSON.stringify(await Promise.race([end, sleep(10_000, 'hangs')])))`)
  expect(end).toBe('AbortError')
})
