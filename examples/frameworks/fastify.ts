import Fastify from 'fastify'
import { createRegistry, optionsFromEnv } from 'rollcall'

const app = Fastify().post('/pay', () => 'paid')

// Without a host, Fastify accepts connections from its own machine only.
await app.listen({ host: '0.0.0.0', port: Number(process.env['PORT'] ?? 0) })
const registry = await createRegistry({ safeRollouts: true, ...optionsFromEnv() })
registry.register({ name: 'Billing', version: '1.0.0' }, { server: app.server })

await registry.shutdown({ signals: ['SIGTERM', 'SIGINT'], after: () => app.close() })
