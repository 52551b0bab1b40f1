import { createFetch } from 'rollcall/fetch'
import { registry, serve } from './serve.mjs'

const fetch = createFetch(registry, { requirement: '~> 2.0' })
// Otherwise the first order could arrive before this node knows Billing.
await registry.waitFor('Billing', '~> 2.0', { timeoutMs: 60_000 })

await serve({ name: 'Orders', version: '1.0.0' }, async (request, response) => {
  try {
    const invoice = await fetch('service://Billing/invoices/7', { method: 'POST' })
    const text = await invoice.text()
    response.writeHead(invoice.status).end(text)
  } catch (error) {
    console.error(error)
    response.writeHead(502).end()
  }
})
