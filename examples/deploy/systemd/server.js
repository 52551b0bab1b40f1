import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { createRegistry, optionsFromEnv } from 'rollcall'
import { openConsole } from 'rollcall/console'

const registry = await createRegistry({ name: hostname(), logger: console, ...optionsFromEnv() })
let isRefused = false
registry.tracker.on('problem', ({ error }) => (isRefused ||= error.code === 'ROLLCALL_PEER_REFUSED'))
await openConsole(registry, { path: '/run/billing/console.sock' })

const server = createServer((request, response) => response.end('paid'))
await once(server.listen(8080), 'listening')
const registration = registry.register({ name: 'Billing', version: '2.1.0' }, { server })
void registry.shutdown({ signals: ['SIGTERM', 'SIGINT'], graceMs: 20_000 })

// The first host of a cluster meets nobody. It is ready after 10 s, unless another node has refused it.
const joined = registry.whenReady()
const alone = setTimeout(10_000, undefined, { ref: false }).then(() => !isRefused || joined)
if (await Promise.race([joined, alone])) {
  await registration.announced()
  execFileSync('systemd-notify', ['--ready'])
}
