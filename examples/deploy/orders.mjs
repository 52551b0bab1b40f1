import { createClient, serve, startRegistry } from 'rollcall/service'

const registry = await startRegistry({ graceMs: 20_000 })
const billing = createClient(registry, { name: 'Billing', version: '2.1.0' })

await serve(registry, { name: 'Orders', version: '1.0.0' }, async (request, response) => {
  try {
    const invoice = await billing('/invoices/7', { method: 'POST' })
    const text = await invoice.text()
    response.writeHead(invoice.status).end(text)
  } catch (error) {
    console.error(error)
    response.writeHead(502).end()
  }
})
