import Fastify from 'fastify'
import type { RegistrationHandle } from 'rollcall'
import { serve, startRegistry } from 'rollcall/service'

const app = Fastify().post('/pay', () => 'paid')
const registry = await startRegistry({ after: () => app.close() })

let registration: RegistrationHandle | undefined = undefined
app.get('/healthz', (_request, reply) => reply.code(registration?.active === false ? 503 : 200).send())
app.get('/readyz', (_request, reply) => reply.code(registration?.ready === true ? 200 : 503).send())

// Without a host, Fastify accepts connections from its own machine only.
await app.listen({ host: '0.0.0.0', port: Number(process.env['PORT'] ?? 0) })
registration = await serve(registry, { name: 'Billing', version: '1.0.0' }, app.server)
