import { setTimeout } from 'node:timers/promises'
import { readEngineAddress } from '../../src/docker/engine-address.ts'
import { Engine } from '../../src/docker/engine.ts'
import { isOwnLabel } from '../../src/docker/label-text.ts'
import { createRegistry, type Instance, type RegistrationHandle, type Registry } from '../../src/index.ts'
import { CLUSTER } from '../../test/support/cluster-name.ts'
import { Watcher } from '../../test/docker/container-life.ts'
import { RealEngine, whyNoEngine } from '../../test/docker/real-engine.ts'
import { until } from '../../test/processes/fleet.ts'
import { printTable, timesRow } from '../cluster/report.ts'

// Compares the registrar with one that polls the list of containers. A row has the time until another node sees a change of a
// container: median / 99th percentile / maximum, and the number of containers.

const TIMED_CONTAINERS = 20
const POLL_MS = 3_000

/** Registers each labelled container as the service `polled`, until the signal aborts. */
async function poll(registry: Registry, address: string, signal: AbortSignal): Promise<never> {
  const engine = new Engine(readEngineAddress({ engine: address }))
  const handles = new Map<string, RegistrationHandle>()
  for (;;) {
    const ids = await engine.list(isOwnLabel, signal)
    for (const [id, handle] of handles) if (!ids.includes(id)) handle.unregister()
    for (const containerId of ids.filter((id) => !handles.has(id)))
      handles.set(
        containerId,
        registry.register({ name: 'polled', version: '1.0.0', metadata: { containerId } }),
      )
    await setTimeout(POLL_MS, undefined, { signal })
  }
}

async function compareWithPolling(engine: RealEngine): Promise<void> {
  await using watcher = await Watcher.open(engine)
  await watcher.addRegistrar('events')
  await using poller = await createRegistry({
    cluster: CLUSTER,
    join: watcher.registry.addresses,
    flush: 'eager',
    joinTimeoutMs: 60_000,
  })
  const polling = new AbortController()
  const polled = poll(poller, engine.address, polling.signal).catch(() => undefined)
  /** The wall time of each event, by service, event and container. */
  const seenAt = new Map<string, number>()
  for (const event of ['service_up', 'service_down'] as const)
    watcher.registry.on(event, ({ instance: { name, metadata } }: { readonly instance: Instance }) =>
      seenAt.set(`${name} ${event} ${metadata['containerId'] as string}`, Date.now()),
    )

  const names = Array.from({ length: TIMED_CONTAINERS }, (_, index) => `timed${index}`)
  for (const name of names) await engine.startWeb(name)
  await until(() => seenAt.size === 2 * names.length, { what: 'all are up' })
  for (const name of names) await engine.run(`docker kill ${name}; sleep 0.2`)
  await until(() => seenAt.size === 4 * names.length, { what: 'all are down' })
  polling.abort()
  await polled

  const lines = await engine.run(
    `docker inspect -f '{{.Id}} {{.State.StartedAt}} {{.State.FinishedAt}}' ${names.join(' ')}`,
  )
  const containers = lines.split('\n').map((line) => line.split(' '))
  const delays = (key: string, column: number): number[] =>
    containers.map((fields) => (seenAt.get(`${key} ${fields[0]}`) ?? NaN) - Date.parse(fields[column] ?? ''))
  printTable('docker', [
    timesRow('started → visible on another node, by events', delays('web service_up', 1)),
    timesRow('… by a poll every 3 s', delays('polled service_up', 1)),
    timesRow('died → gone on another node, by events', delays('web service_down', 2)),
    timesRow('… by a poll every 3 s', delays('polled service_down', 2)),
  ])
}

const why = whyNoEngine('docker')
if (why === undefined) {
  await using engine = await RealEngine.start('docker')
  await compareWithPolling(engine)
} else console.log(`skipping: docker: ${why}`)
