import { expect, test } from 'vitest'
import type { ProxyRoute } from '../../../../src/calls/proxy/index.ts'
import { says, type Answer } from '../../http/servers.ts'
import { proxyTo, statusOf } from './proxy-fixture.ts'

const ANSWERS = {
  ok: says('ok'),
  404: says('', 404),
  500: says('', 500),
  503: says('', 503),
  drop: (_, response) => void response.destroy(),
  hang: () => undefined,
} satisfies Record<string, Answer>

const THRICE = { retry: { limit: 2, afterMs: 0 } }

test.each<[string, (keyof typeof ANSWERS)[], Partial<ProxyRoute>, number, number[]]>([
  ['GET', ['drop', 'ok'], {}, 200, [1, 1]],
  ['GET', ['drop', 'drop'], {}, 502, [1, 1]],
  ['GET', ['drop', 'ok'], { retry: { limit: 0, afterMs: 0 } }, 502, [1, 0]],
  ['GET', [503, 'ok'], {}, 200, [1, 1]],
  ['GET', [404, 'ok'], {}, 404, [1, 0]],
  ['GET', [500, 'ok'], {}, 500, [1, 0]],
  ['GET', [503, 503, 503], {}, 503, [1, 1, 0]],
  ['GET', [503, 503, 503], THRICE, 503, [1, 1, 1]],
  ['GET', [503], THRICE, 503, [3]],
  ['GET', [503, 'hang', 'ok'], { ...THRICE, deadlineMs: 1_000 }, 504, [1, 1, 0]],
  ['POST', ['drop', 'ok'], {}, 502, [1, 0]],
  ['POST', [503, 'ok'], {}, 503, [1, 0]],
  ['POST', ['drop', 'ok'], { idempotent: true }, 200, [1, 1]],
])('%s to %j with %j gives %i after the requests %j', async (method, names, route, status, counts) => {
  const { send, servers } = await proxyTo(
    names.map((name) => ANSWERS[name]),
    { routes: [{ service: 'Web', balance: 'first', ...route }] },
  )
  expect(statusOf(await send(`${method} /`, 'Host: front\nContent-Length: 0'))).toBe(status)
  expect(servers.map(({ requests }) => requests.length)).toEqual(counts)
})

test('a POST is not sent again when a used connection closes', async () => {
  const { send, servers } = await proxyTo([
    ({ method }, response) => {
      if (method === 'GET') response.end()
      else response.destroy()
    },
    ANSWERS.ok,
  ])
  expect([statusOf(await send('GET /')), statusOf(await send('POST /'))]).toEqual([200, 502])
  expect(servers.map(({ requests }) => requests.length)).toEqual([2, 0])
})
