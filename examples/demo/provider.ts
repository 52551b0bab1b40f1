import { serve, startRegistry } from 'rollcall/service'
import type { Role } from './processes.ts'

// A process that offers services, each with an HTTP server of its own.

// The channel closes when the demo ends. Then this process has no purpose.
if (!process.connected) process.exit()
process.once('disconnect', () => process.exit())
// Ctrl-C reaches every process of the terminal, but the demo ends its processes itself.
process.on('SIGINT', () => undefined)

const { name, services, join } = JSON.parse(process.argv[2] ?? '') as Role & { readonly join: string[] }

const registry = await startRegistry({
  name,
  join,
  flush: 'eager',
  env: false,
  console: false,
  signals: false,
})
// A message and not SIGTERM, because on Windows that signal kills a process at once.
process.once('message', () => void registry.shutdown().then(() => process.disconnect?.()))

await Promise.all(
  services.map((service) =>
    serve(registry, service, (_request, response) => response.end(name), { port: 0 }),
  ),
)
