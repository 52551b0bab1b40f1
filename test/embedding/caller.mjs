// caller.mjs METHOD SERVICE PATH: the seed of a test. From the first instance on, it calls the service without retries.
// With HOLD_CALLS, they begin only at SIGUSR2. SIGTERM ends them. Each line of output is its state.
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { createRegistry, optionsFromEnv } from 'rollcall'
import { createFetch } from 'rollcall/fetch'

const [method, service, path] = process.argv.slice(2)
const registry = await createRegistry({ listen: '127.0.0.1:7400', ...optionsFromEnv() })
const fetch = createFetch(registry, { timeoutMs: 60_000 })
const state = { isCalling: true, open: 0, paid: 0, failures: [], gone: [] }
registry.on('service_down', ({ reason }) => state.gone.push(reason))
const mayCall = process.env.HOLD_CALLS && once(process, 'SIGUSR2')
process.on('SIGTERM', () => (state.isCalling = false))
setInterval(() => {
  const [ready, nodes] = [registry.lookupAll(service).length, registry.nodes().length]
  process.stdout.write(`${JSON.stringify({ ...state, ready, nodes })}\n`)
}, 100)

async function call() {
  state.open++
  const answer = await fetch(`service://${service}${path}`, { method })
    .then((response) => response.text())
    .catch(String)
  if (/^paid$|<p>paid<\/p>/.test(answer)) state.paid++
  else state.failures.push(answer.slice(0, 200))
  state.open--
}

await registry.waitFor(service, '>= 1.0.0', { timeoutMs: 600_000 })
await mayCall
while (state.isCalling) {
  if (state.open < 20) void call()
  await pause(100)
}
