import { once } from 'node:events'
import express from 'express'
import { createRegistry, optionsFromEnv } from 'rollcall'

const app = express().post('/pay', (_request, response) => void response.send('paid'))

const server = app.listen(process.env['PORT'] ?? 0)
await once(server, 'listening')
const registry = await createRegistry({ safeRollouts: true, ...optionsFromEnv() })
registry.register({ name: 'Billing', version: '1.0.0' }, { server })
await registry.shutdown({ signals: ['SIGTERM', 'SIGINT'] })
