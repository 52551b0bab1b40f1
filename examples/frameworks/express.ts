import express from 'express'
import { serve, startRegistry } from 'rollcall/service'

const app = express().post('/pay', (_request, response) => void response.send('paid'))

const registry = await startRegistry()
await serve(registry, { name: 'Billing', version: '1.0.0' }, app)
