// A program as the manual shows it, for the released package and for today's. It offers a service, calls that service until it
// stops, and tells its parent what it sees.
import { setTimeout } from 'node:timers/promises'
import { createClient, serve, startRegistry } from 'rollcall/service'

/** A busy machine can stall a process for seconds. That must not look like a lost call. */
const WEB = { name: 'Web', version: '1.0.0', timeoutMs: 30_000 }
/** Shorter than the upgrade, and longer than such a stall. */
const DOWN_MS = 15_000
const PAUSE_MS = 100

// Each node warns when its seeds are replaced.
const logger = { ...console, debug() {}, info() {}, warn() {} }
const registry = await startRegistry({ console: false, logger, downPeriodMs: DOWN_MS })
const { tracker } = registry
const tell = (message) => process.send(message)
tracker.on('node_down', ({ node, reason }) => tell({ is: 'down', node: node.name, reason }))
tracker.on('rejected', ({ message }) => tell({ is: 'fault', text: message }))
tracker.on('problem', ({ error }) => {
  if (error.code === 'ROLLCALL_PROTOCOL_MISMATCH') tell({ is: 'fault', text: error.message })
})
process.on('disconnect', () => process.exit())
process.channel.unref()

await serve(registry, WEB, (request, response) => response.end(tracker.name))
tell({ is: 'started', address: registry.addresses[0] })

const web = createClient(registry, WEB, { balance: 'round-robin' })
while (!registry.stopping.aborted) {
  try {
    // A POST is not repeated once it was sent, so no retry hides a cut call.
    const response = await web('/', { method: 'POST', body: 'order' })
    if (!response.ok) throw new Error(`the answer is ${response.status}`)
    tell({ is: 'answer', node: await response.text() })
  } catch (error) {
    tell({ is: 'fault', text: `${error} (${error.cause})` })
  }
  await setTimeout(PAUSE_MS)
}
