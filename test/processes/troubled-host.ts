// A node with everything that listens, writes or checks. It prints one line of JSON, and then obeys the lines of its input.
import { closeSync, openSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { openConsole } from '../../src/console/server/console.ts'
import { createRegistry } from '../../src/node/create.ts'
import { httpProbe } from '../../src/registry/health/probes/http.ts'
import { tcpProbe } from '../../src/registry/health/probes/tcp.ts'
import { serveHttp } from '../../src/http/index.ts'
import { StateSaver } from '../../src/transports/libp2p/storage/state-saver.ts'

const [folder, cluster] = process.argv.slice(2) as [string, string]
const registry = await createRegistry({
  cluster,
  name: 'troubled',
  logger: false,
  stateFile: `${folder}/state`,
})
const { url, port } = await serveHttp(registry, { port: 0, token: 't' })
const { path } = await openConsole(registry, { path: `${folder}/c.sock` })
for (const check of [tcpProbe(`localhost:${port}`), httpProbe(`${url}/healthz`)]) {
  const readiness = { check, periodMs: 100, timeoutMs: 10_000 }
  registry.register({ name: 'Checked', version: '1.0.0' }, { health: { readiness, maxRecoveryDelayMs: 0 } })
}

const print = (line: string): void => void process.stdout.write(`${line}\n`)
const taken: number[] = []
let taking: NodeJS.Timeout | undefined

function takeAllDescriptors(): void {
  try {
    for (;;) taken.push(openSync('/dev/null', 'r'))
  } catch {
    // That was the last one.
  }
}

async function loadState(): Promise<void> {
  const ports = { peers: () => [], failed: print, written: () => undefined }
  print(`${(await new StateSaver(`${folder}/saved`, cluster, ports).load()).length} peers`)
}

print(JSON.stringify({ url, path, address: registry.addresses[0] }))
for await (const line of createInterface({ input: process.stdin })) {
  if (line === 'take') {
    takeAllDescriptors()
    taking = setInterval(takeAllDescriptors, 1)
  } else if (line === 'free') {
    clearInterval(taking)
    for (const descriptor of taken.splice(0)) closeSync(descriptor)
  } else if (line === 'load') void loadState()
  print(`${line}: done`)
}
