import { createHTTPHandler } from '@trpc/server/adapters/standalone'
import { serve, startRegistry } from 'rollcall/service'
import { Billing } from './definition.ts'
import { billingRouter } from './router.ts'

// Run: ROLLCALL_LISTEN=127.0.0.1:7400 node examples/trpc/billing.ts

const registry = await startRegistry()
await serve(registry, Billing, createHTTPHandler({ router: billingRouter, basePath: '/trpc/' }))
