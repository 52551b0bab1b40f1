import { constants } from 'node:os'
import { inspect } from 'node:util'
import { createRegistry, type Registry } from 'rollcall'
import { addressesOf, callRepeatedly, describeLookup, servicesOf, stopAndLookUp } from './demo/observe.ts'
import { Processes, type Role } from './demo/processes.ts'
import { line, ms, section, countByName } from './demo/timeline.ts'

// Three processes offer services, crash, leave and restart. This fourth process prints what it sees. Run: npm run demo

const ALPHA: Role = {
  name: 'alpha',
  services: [
    { name: 'MasterData', version: '2.1.0' },
    { name: 'Billing', version: '1.0.0' },
  ],
}
const BETA: Role = { name: 'beta', services: [{ name: 'MasterData', version: '2.2.0' }] }
const GAMMA: Role = { name: 'gamma', services: [{ name: 'MasterData', version: '2.2.0' }] }

const CALLS = 10

/** The demo fails after this time. It usually takes a few seconds, mostly to start five processes. */
const DEMO_TIMEOUT_MS = 120_000

const processes = new Processes()
const { failed } = processes

async function runDemo(registry: Registry): Promise<void> {
  registry.on('service_up', ({ instance: { name, version, nodeName, address = '' } }) => {
    line(`+ ${name} ${version} on ${nodeName} at ${address}`)
  })
  registry.on('service_down', ({ instance: { name, version, nodeName }, reason }) => {
    line(`- ${name} ${version} on ${nodeName}: ${reason}`)
  })
  registry.tracker.on('node_up', ({ node: { name } }) =>
    line(`+ node ${name}, pid ${processes.pid(name) ?? '?'}`),
  )
  registry.tracker.on('node_down', ({ node: { name }, reason }) => line(`- node ${name}: ${reason}`))

  await start(registry, [ALPHA, BETA, GAMMA])
  lookUp(registry)
  await callServices(registry)
  await kill(registry, BETA)
  await close(registry, GAMMA)
  await restart(registry, BETA)
  printRegistry(registry)
}

async function start(registry: Registry, roles: readonly Role[]): Promise<void> {
  section(`The observer runs, pid ${process.pid}. It starts three more processes.`)
  for (const role of roles) processes.start(role, addressesOf(registry))
  await processes.step('all services are visible', () =>
    Promise.all(roles.map((role) => servicesOf(registry, role, failed))),
  )
}

function lookUp(registry: Registry): void {
  section('Lookups, answered from local memory:')
  const lookups = [
    ['MasterData', '2.0.0', 'the highest 2.x version'],
    ['MasterData', '== 2.1.0', 'exactly this version'],
    ['MasterData', '^2.2', 'an npm range'],
    ['MasterData', '3.0.0', 'there is no 3.x version'],
    ['Weather', '1.0.0', 'there is no such service'],
  ] as const
  for (const [name, requirement, remark] of lookups) {
    const lookup = `${name} '${requirement}'`.padEnd(21)
    line(`${lookup}  ->  ${describeLookup(registry, name, requirement).padEnd(14)}  ${remark}`)
  }
}

async function callServices(registry: Registry): Promise<void> {
  section("HTTP calls. Each goes to the instance that a lookup of MasterData '^2.2' returns:")
  const answers = await processes.step('calls are answered', () => callRepeatedly(registry, CALLS, failed))
  line(`${CALLS} calls, answered ${countByName(answers)}`)
}

async function kill(registry: Registry, { name }: Role): Promise<void> {
  section(`${name} is killed (SIGKILL), so it cannot notify the other nodes.`)
  const { goneMs, before, after } = await processes.step(`${name} is gone`, () =>
    stopAndLookUp(registry, name, () => processes.end(name, 'kill'), failed),
  )
  line(`gone ${ms(goneMs)} after the kill`)
  const untilThen = `${before.wrong} of ${before.lookups} returned ${name} until then`
  line(`lookups in a loop: ${untilThen}, ${after.wrong} of ${after.lookups} after`)
  const answers = await processes.step('calls are answered', () => callRepeatedly(registry, CALLS, failed))
  line(`${CALLS} calls, answered ${countByName(answers)}`)
  if (after.wrong > 0) throw new Error(`a lookup returned ${name} after it was gone`)
}

async function close(registry: Registry, { name }: Role): Promise<void> {
  section(`${name} is asked to stop, so it tells the other nodes before it closes its server.`)
  const { goneMs, exitCode } = await processes.step(`${name} is gone`, () =>
    stopAndLookUp(registry, name, () => processes.end(name, 'stop'), failed),
  )
  line(`out of lookups ${ms(goneMs)} after the request, when its drain began`)
  for (const requirement of ['^2.2', '2.0.0']) {
    const lookup = `MasterData '${requirement}'`.padEnd(18)
    line(`${lookup}  ->  ${describeLookup(registry, 'MasterData', requirement)}`)
  }
  if (exitCode !== 0) throw new Error(`${name} ended with ${exitCode ?? 'a signal'} instead of exit code 0`)
}

async function restart(registry: Registry, role: Role): Promise<void> {
  section(`${role.name} is started again.`)
  const startedAt = Date.now()
  processes.start(role, addressesOf(registry))
  const [service] = await processes.step(`${role.name} is back`, () => servicesOf(registry, role, failed))
  const registeredAt = service?.registeredAt ?? startedAt
  const seenMs = Date.now() - registeredAt
  line(`${ms(registeredAt - startedAt)} until it has registered, ${ms(seenMs)} more until it is seen here`)
}

function printRegistry(registry: Registry): void {
  section('The whole registry, as registry.services() shows it:')
  console.log(`\n${inspect(registry.services())}`.replaceAll('\n', '\n'.padEnd(14)))
}

async function main(): Promise<number> {
  const timeoutError = new Error(`the demo did not end within ${DEMO_TIMEOUT_MS} ms`)
  const deadline = setTimeout(() => processes.fail(timeoutError), DEMO_TIMEOUT_MS - performance.now())
  let exitCode = 1
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      exitCode = 128 + constants.signals[signal]
      processes.fail(new Error(`interrupted by ${signal}`))
    })
  }
  try {
    console.log(
      'Four processes on this machine find each other. One of them, the observer, prints what it sees.',
    )
    console.log(
      'There is no central server. Each process has the whole registry, and lookups need no network.',
    )
    console.log(
      '+ means that something appeared, - that it disappeared. Times are since the start of the observer.',
    )
    const registry = await createRegistry({ name: 'observer', flush: 'eager' })
    try {
      await runDemo(registry)
    } finally {
      await registry.close()
    }
  } catch (error) {
    const reason: unknown = failed.aborted ? failed.reason : error
    console.error(`\nThe demo failed: ${reason instanceof Error ? reason.message : String(reason)}`)
    return exitCode
  } finally {
    clearTimeout(deadline)
    await processes.endAll()
  }
  section('Done. The other processes have ended.')
  return 0
}

process.exitCode = await main()
