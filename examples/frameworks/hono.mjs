// hono.mjs
import { getRequestListener } from '@hono/node-server'
import { Hono } from 'hono'
import { serve, startRegistry } from 'rollcall/service'

const app = new Hono().post('/pay', (context) => context.text('paid'))

const registry = await startRegistry()
await serve(registry, { name: 'Billing', version: '1.0.0' }, getRequestListener(app.fetch))
