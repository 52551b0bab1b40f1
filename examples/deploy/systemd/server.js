import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { createRegistry, optionsFromEnv } from 'rollcall'
import { openConsole } from 'rollcall/console'

const registry = await createRegistry({ name: hostname(), logger: console, ...optionsFromEnv() })
await openConsole(registry, { path: '/run/billing/console.sock' })

const server = createServer((request, response) => response.end('paid'))
await once(server.listen(8080), 'listening')
const registration = registry.register({ name: 'Billing', version: '2.1.0' }, { server })
void registry.shutdown({ signals: ['SIGTERM', 'SIGINT'], graceMs: 20_000 })

/** The first host of a cluster meets nobody. It goes on if it is still alone after 10 s, and its probes have passed. */
async function whenAlone() {
  const hasAnswered = ({ own, lastFailure }) =>
    !own && (lastFailure === null || /^(?:refused|other-secret|another process)/.test(lastFailure))
  const hasMet = () => registry.nodes().length > 1 || registry.diagnostics().seeds.some(hasAnswered)
  do await setTimeout(10_000, undefined, { ref: false })
  while (hasMet() || registration.instance.state !== 'ready')
  return true
}

const observeMs = Number(process.env.OBSERVE_MS ?? 5_000)
if (await Promise.race([registration.whenReady({ observeMs }), whenAlone()]))
  execFileSync('systemd-notify', ['--ready'])
