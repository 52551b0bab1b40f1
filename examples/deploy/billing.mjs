import { serve, startRegistry } from 'rollcall/service'

const registry = await startRegistry({ graceMs: 20_000 })
await serve(registry, { name: 'Billing', version: '2.1.0' }, (request, response) => response.end('paid'))
