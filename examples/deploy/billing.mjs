import { serve } from './serve.mjs'

await serve({ name: 'Billing', version: '2.1.0' }, (request, response) => response.end('paid'))
