import { expect, test } from 'vitest'
import { says } from '../../http/servers.ts'
import { proxyTo } from './proxy-fixture.ts'

test('with the balance owner, each key stays with its instance although that fails, and a request needs its key', async () => {
  const routes = [{ service: 'Web', balance: 'owner', keyHeader: 'X-Doc' } as const]
  const { registry, send, servers } = await proxyTo([says('works'), says('', 503)], { routes })
  for (let count = 0; count < 20; count++) {
    const found = registry.lookup('Web', undefined, { balance: 'owner', key: `d${count}` })
    const works = found.ok && found.service.id === servers[0]?.handle.instance.id
    expect(await send('GET /', `Host: x\nX-Doc: d${count}`)).toMatch(works ? /^HTTP\S+ 200/ : /^HTTP\S+ 503/)
  }
  expect(servers.map(({ requests }) => requests.length)).not.toContain(0)
  expect(await send('GET /')).toMatch(/^HTTP\S+ 400[^]*needs the header x-doc/)
})

test('with the balance owner and no keyHeader, the key is the address of the client', async () => {
  const { send, servers } = await proxyTo([says('a'), says('b')], {
    routes: [{ service: 'Web', balance: 'owner' }],
  })
  for (let count = 0; count < 4; count++) await send('GET /')
  expect(new Set(servers.map(({ requests }) => requests.length))).toEqual(new Set([0, 4]))
})

test.each([
  ['GET /', 'Host: x', '', 200],
  ['POST /', 'Host: x\nContent-Length: 0', '', 200],
  ['POST /', 'Host: x\nContent-Length: 2', 'ab', 421],
  ['PUT /', 'Host: x\nContent-Length: 2', 'ab', 421],
])(
  'after a 421, the proxy repeats %s with the headers %j only without a body',
  async (line, headers, body, status) => {
    const statuses = [421, 421, 421, 200]
    const { open } = await proxyTo([(_, response) => response.writeHead(statuses.shift()!).end()], {
      routes: [{ service: 'Web', balance: 'owner' }],
    })
    const client = await open(
      `${line} HTTP/1.1\n${headers}\nAccept-Language: *\nConnection: close\n\n${body}`,
    )
    expect(await client.all()).toMatch(new RegExp(`^HTTP\\S+ ${status}`))
    expect(statuses).toHaveLength(status === 200 ? 0 : 3)
  },
)
