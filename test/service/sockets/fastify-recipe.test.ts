import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { expect, test } from 'vitest'
import { resultOf } from '../../base/sockets/program.ts'

test('in the recipe for Fastify, /healthz fails when a liveness probe has ended the instance', async () => {
  const recipe = stripTypeScriptTypes(readFileSync('examples/frameworks/fastify.ts', 'utf8'))
    .replace("'0.0.0.0'", "'127.0.0.1'")
    .replace('app.server)', 'app.server, { health: { liveness } })')
  const statuses = await resultOf(`
    import { once } from 'node:events'
    let isAlive = true
    const liveness = { check: () => isAlive, periodMs: 10, timeoutMs: 60_000 }
    ${recipe}
    const ask = async () => (await fetch('http://' + registration.instance.address + '/healthz')).status
    const before = await ask()
    isAlive = false
    await once(registry, 'service_unhealthy')
    console.log(JSON.stringify([before, await ask()]))`)
  expect(statuses).toEqual([200, 503])
})
