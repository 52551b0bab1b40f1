import { request } from 'undici'
import { describe, expect, test } from 'vitest'
import { dispatcher } from '../../../../src/calls/http/index.ts'
import { createClient, type ServiceClient } from '../../../../src/service/index.ts'
import { addServer, localRegistry, redirects } from '../servers.ts'

const WEB = { name: 'Web', version: '1.0.0' }

function formWithFile() {
  const form = new FormData()
  form.set('file', new Blob(['invoice']))
  return form
}

const CALLS: Record<string, (web: ServiceClient) => Promise<Response>> = {
  'a form': (web) => web('/', { method: 'POST', body: formWithFile() }),
  'a Request': (web) => web(new Request(`${web.url}/`, { method: 'POST', body: 'invoice' })),
  'a rare option': (web) => web('/', { method: 'POST', body: 'invoice', cache: 'reload' }),
  'a redirect': (web) => web('/?to=/next', { method: 'POST', body: 'invoice' }),
}

async function setUp() {
  const registry = await localRegistry()
  return { registry, ...(await addServer(registry, redirects)) }
}

describe.each(Object.entries(CALLS))('a call with %s', (_, call) => {
  test.each([{}, { headers: { token: 'a' } }])('finishes before close() does, with %o', async (options) => {
    const { registry, requests } = await setUp()
    const web = createClient(registry, WEB, options)
    const response = call(web)
    await web.close()
    expect(requests.length).toBeGreaterThan(0)
    expect(await (await response).text()).toContain('invoice')
    await expect(call(web)).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
  })
})

test('a dispatcher finishes its queued calls at close(), and refuses new ones', async () => {
  const { registry } = await setUp()
  const services = dispatcher(registry, { pool: { connections: 1 } })
  const ask = async () => await (await request('http://web.rollcall', { dispatcher: services })).body.text()
  const answers = Promise.all([ask(), ask(), ask()])
  const closed = services.close()
  await expect(ask()).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
  await closed
  expect(await answers).toEqual(['GET /', 'GET /', 'GET /'])
})
