import { heapUsed } from '../../support/heap-used.ts'
import { libp2pTransport } from '../../../src/transports/libp2p/index.ts'
import type { Libp2pTransportOptions } from '../../../src/transports/libp2p/index.ts'
import { Recorder } from '../../transports/libp2p/harness.ts'
import type { VictimState } from './victim.ts'

// The node that the tests attack. It answers each message with its state.
const events = new Recorder()
const transport = await libp2pTransport(JSON.parse(process.argv[2] ?? '{}') as Libp2pTransportOptions)
await transport.start(events)
process.on('message', () => void report())
process.once('disconnect', () => process.exit())
await report()

async function report(): Promise<void> {
  await heapUsed()
  const { heapUsed: heap, arrayBuffers } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  const state: VictimState = {
    id: transport.id,
    addresses: transport.addresses(),
    neighbours: transport.neighbours().length,
    memoryMb: (heap + arrayBuffers) / 2 ** 20,
    cpuMs: (user + system) / 1_000,
    problems: events.problems.map(({ where, error }) => `${where} ${error.code} ${error.message}`),
  }
  process.send?.(state)
}
