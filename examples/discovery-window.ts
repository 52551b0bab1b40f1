import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { createRegistry, type RegistrationHandle } from 'rollcall'
import type { Renewal } from './discovery-window/provider.ts'

// How many requests fail between the crash of a provider and its removal from the list of a caller? One of three
// providers is killed and one becomes unready. Then a fourth starts. At each stage the caller makes six requests with
// each of three kinds of discovery:
//
//   file      a fixed list of addresses from the start
//   leases    another process registers the providers with a lease of 10 s, which they renew every second
//   monitors  each provider is a node of the cluster, so its entries disappear with it
//
// The column "records" counts the instances with a lease, and "routable" those of them that are ready. Set LEASE_MS
// to try another lease.

const LEASE_MS = Number(process.env['LEASE_MS'] ?? 10_000)
const REQUESTS = 6
const BY_LEASE = 'orders, by lease'
const BY_MONITOR = 'orders'
const COLUMNS = ['file', 'leases', 'records', 'routable', 'monitors'] as const

const registry = await createRegistry({ name: 'caller', profile: 'lan' })
const children: ChildProcess[] = []
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL')
})
/** The registrations with a lease, by address of the provider. */
const leases = new Map<string, RegistrationHandle>()

const started = [await start(), await start(), await start()]
const [, victim = ''] = started
let turn = 0
const discovery = {
  file: () => started[turn++ % started.length],
  leases: addressPicker(BY_LEASE),
  monitors: addressPicker(BY_MONITOR),
}

try {
  console.log(''.padEnd(26) + COLUMNS.map((column) => column.padStart(column.length + 2)).join(''))
  await until(() => routable(BY_LEASE) === 3 && routable(BY_MONITOR) === 3)
  await stage('all alive')

  const [, second, third] = children
  second?.kill('SIGKILL')
  if (second !== undefined) await once(second, 'exit')
  const { leases: toLease, monitors: toMonitor } = await stage('just after one was killed')

  await until(() => leases.get(victim)?.active === false)
  await stage('lease expired')

  third?.send('break')
  await until(() => routable(BY_LEASE) === 1 && routable(BY_MONITOR) === 1)
  await stage('one broken, but alive')

  await start()
  await until(() => routable(BY_LEASE) === 2 && routable(BY_MONITOR) === 2)
  await stage('a fourth is added')

  console.log(`Requests to the killed provider, of six: ${toLease} by lease, ${toMonitor} by monitor.`)
} finally {
  for (const child of children) child.kill('SIGKILL')
  await registry.close()
}

/** Starts a provider, registers it with a lease and returns its address. */
async function start(): Promise<string> {
  const script = fileURLToPath(new URL('./discovery-window/provider.ts', import.meta.url))
  const child = fork(script, [`provider-${children.length + 1}`, ...registry.addresses])
  children.push(child)
  child.on('message', (message) => {
    if (registry.closed) return
    const { address, state } = message as Renewal
    const lease = leases.get(address)
    if (lease?.active === true) lease.renew({ state })
    else
      leases.set(
        address,
        registry.register({ name: BY_LEASE, version: '1.0.0', address }, { lease: LEASE_MS }),
      )
  })
  const [first] = (await once(child, 'message')) as [Renewal]
  return first.address
}

/** Makes the requests and prints how many succeeded. Returns how many went to the killed provider. */
async function stage(name: string): Promise<Record<keyof typeof discovery, number>> {
  const answered = { file: 0, leases: 0, monitors: 0 }
  const toVictim = { file: 0, leases: 0, monitors: 0 }
  const [records, ready] = [
    registry.lookupAll(BY_LEASE, undefined, { state: 'any' }).length,
    routable(BY_LEASE),
  ]
  for (const kind of ['monitors', 'leases', 'file'] as const) {
    for (let request = 0; request < REQUESTS; request++) {
      const address = discovery[kind]()
      if (address === victim) toVictim[kind]++
      if (await isAnswered(address)) answered[kind]++
    }
  }
  const successes = (kind: keyof typeof discovery): string => `${answered[kind]}/${REQUESTS}`
  const cells = [
    successes('file'),
    successes('leases'),
    String(records),
    String(ready),
    successes('monitors'),
  ]
  console.log(
    name.padEnd(26) + cells.map((cell, at) => cell.padStart((COLUMNS[at]?.length ?? 0) + 2)).join(''),
  )
  return toVictim
}

async function isAnswered(address: string | undefined): Promise<boolean> {
  if (address === undefined) return false
  try {
    const { ok } = await fetch(address, { signal: AbortSignal.timeout(5_000) })
    return ok
  } catch {
    return false
  }
}

function addressPicker(name: string): () => string | undefined {
  const selector = registry.select(name)
  return () => {
    const result = selector.next()
    return result.ok ? result.service.address : undefined
  }
}

function routable(name: string): number {
  return registry.lookupAll(name).length
}

async function until(condition: () => boolean): Promise<void> {
  const deadline = performance.now() + 30_000
  while (!condition()) {
    if (performance.now() > deadline) throw new Error(`not true within 30 seconds: ${String(condition)}`)
    await setTimeout(5)
  }
}
