import { expect, test } from 'vitest'
import { resultOf } from '../../base/sockets/program.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

// Loading either undici is a large part of the CPU that a start needs.
test('a node that only serves loads neither the undici of Node nor the package', async () => {
  const loaded = await resultOf(`
    import { createRequire } from 'node:module'
    import { createRegistry } from 'rollcall'
    import { serveHttp } from 'rollcall/http'
    import { createClient, serve, startRegistry } from 'rollcall/service'
    const { cache } = createRequire(import.meta.url)
    const loaded = () => ({
      ofNode: process.moduleLoadList.some((name) => name.includes('undici')),
      package: Object.keys(cache).some((file) => /node_modules.undici/.test(file)),
    })
    const Billing = { name: 'Billing', version: '1.0.0' }
    const options = { cluster: '${CLUSTER}', listen: '127.0.0.1:0', secret: 'a secret of this test' }
    const other = await createRegistry(options)
    const registry = await startRegistry({ ...options, join: other.addresses })
    await serve(registry, Billing, (_, response) => response.end(), { host: '127.0.0.1' })
    await serveHttp(registry, { port: 0 })
    await other.waitFor('Billing', '1.0.0', { timeoutMs: 60_000 })
    const serving = loaded()
    await createClient(other, Billing)('/')
    console.log(JSON.stringify({ serving, calling: loaded() }))`)
  expect(loaded).toEqual({
    serving: { ofNode: false, package: false },
    calling: { ofNode: true, package: true },
  })
})
