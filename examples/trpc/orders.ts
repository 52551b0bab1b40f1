import { createTRPCClient, httpLink, routerType } from '@trpc/client'
import { createClient, startRegistry } from 'rollcall/service'
import { Billing } from './definition.ts'
import type { Router } from './router.ts'

// Run: ROLLCALL_JOIN=127.0.0.1:7400 node examples/trpc/orders.ts

const registry = await startRegistry()
const client = createClient(registry, Billing, { basePath: '/trpc', deadlineMs: 60_000 })
// Not `httpBatchLink`: the path of a batch names several procedures, and its status hides their errors.
const billing = createTRPCClient({
  router: routerType<Router>(),
  links: [httpLink({ url: `${client.url}/trpc`, fetch: client })],
})

console.log((await billing.pay.mutate({ id: 7 })).state)
console.log((await billing.refund.mutate({ id: 7 })).state)
await registry.close()
