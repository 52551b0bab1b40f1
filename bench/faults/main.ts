import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Lab, whyNot } from '../../test/hosts/lab.ts'
import { monotonicNow } from '../../test/processes/child-protocol.ts'
import { newFleet } from '../cluster/nodes.ts'
import { FaultCluster } from './fault-cluster.ts'
import { crashes } from './crashes.ts'
import { pulledCable, silences, stoppedProcess } from './silences.ts'
import { printFaults, Samples } from './samples.ts'
import type { FaultCommands } from './worker.ts'

/**
 * Measures how soon other nodes notice a fault. Each cluster has five processes: one has the fault, one provides the
 * same service without a fault, and three observe. `quick` makes only three rounds of each, to check that the
 * benchmark works.
 */
const isQuick = process.argv.includes('quick')
const MIN_SAMPLES = isQuick ? 3 : 20
const CRASHES = isQuick ? 3 : 20
/**
 * Clusters that run in parallel, and the rounds of each. With the default profile a round mostly waits for half a
 * minute, so four clusters can share the machine. With the short periods of `local`, they would disturb each other.
 */
const SILENCES = {
  default: isQuick ? { clusters: 1, brief: 3, long: 1 } : { clusters: 4, brief: 5, long: 2 },
  local: isQuick ? { clusters: 1, brief: 3, long: 1 } : { clusters: 1, brief: 8, long: 8 },
}
/** Time between two lookups, ms. Crashes are noticed within ms, so they need the shorter time. */
const CRASH_LOOKUP_PERIOD_MS = 1
const SILENCE_LOOKUP_PERIOD_MS = 5

// Child processes and networks are removed on `exit`. These signals would end the process without that event.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

const folder = await mkdtemp(join(tmpdir(), 'rollcall-faults-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
const fleet = await newFleet<FaultCommands>('../faults/worker')
const reason = whyNot()
if (reason !== undefined) console.log(`unreachable hosts are not measured: ${reason}`)

const errors: string[] = []
const reportError = (message: string) => void errors.push(message)
const startedAt = monotonicNow()
const samples = { default: new Samples(), local: new Samples() }
for (const profile of ['default', 'local'] as const) {
  console.log(`measuring: ${profile}, crashes`)
  const cluster = new FaultCluster({
    fleet,
    profile,
    lookupPeriodMs: CRASH_LOOKUP_PERIOD_MS,
    reportError,
  })
  await crashes(cluster, samples[profile], { folder, rounds: CRASHES })
  console.log(`measuring: ${profile}, silences`)
  await Promise.all(Array.from({ length: SILENCES[profile].clusters }, () => measureSilences(profile)))
  samples[profile].expectEnough(MIN_SAMPLES, (row) => reason !== undefined && row.startsWith('cut off'))
}
await fleet.end()
console.log(`${((monotonicNow() - startedAt) / 60_000).toFixed(1)} minutes\n`)
printFaults(samples)
if (errors.length > 0) {
  console.error(`\n${errors.join('\n\n')}\n\n${errors.length} errors`)
  process.exitCode = 1
}

/** Measures one cluster. Each node runs on its own simulated host, if this machine supports that. */
async function measureSilences(profile: keyof typeof samples): Promise<void> {
  const options = { fleet, profile, lookupPeriodMs: SILENCE_LOOKUP_PERIOD_MS, reportError }
  if (reason !== undefined) {
    await silences(new FaultCluster(options), samples[profile], [stoppedProcess], SILENCES[profile])
    return
  }
  const lab = await Lab.open(5)
  const host = (number: number) => ({
    launch: { through: lab.on(number) },
    listen: `/ip4/10.77.0.${number}/tcp/0`,
  })
  const cluster = new FaultCluster({ ...options, host })
  const faults = [stoppedProcess, pulledCable(lab, cluster.faultyHost)]
  await silences(cluster, samples[profile], faults, SILENCES[profile])
  await lab.close()
}
