import { fork, type ChildProcess } from 'node:child_process'
import { randomBytes, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { testWithRelease } from './release.ts'

/** Above 8 nodes, they judge each other by ages. */
const SIZE = 10

/** What `service.mjs` tells. */
type Message =
  | { readonly is: 'started'; readonly address: string }
  | { readonly is: 'answer'; readonly node: string }
  | { readonly is: 'down'; readonly node: string; readonly reason: string }
  | { readonly is: 'fault'; readonly text: string }

interface Service {
  readonly name: string
  readonly child: ChildProcess
  address?: string
  /** The nodes that have answered its calls. */
  readonly answered: Set<string>
  /** The nodes whose goodbyes it has got. */
  readonly left: Set<string>
}

/** Processes that share a secret, and call each other all the time. */
class Services {
  readonly running = new Set<Service>()
  /** Failed calls, refused messages, and nodes that went down without a goodbye. */
  readonly faults: string[] = []
  readonly #secret = randomBytes(32).toString('hex')

  async start(project: string, name: string): Promise<Service> {
    const script = join(project, `service-${randomUUID()}.mjs`)
    await copyFile(new URL('service.mjs', import.meta.url), script)
    const seeds = [...this.running].slice(-2).map(({ address }) => address)
    const env = {
      ...process.env,
      ROLLCALL_NAME: name,
      ROLLCALL_CLUSTER: CLUSTER,
      ROLLCALL_SECRET: this.#secret,
      ...(seeds.length > 0 && { ROLLCALL_JOIN: seeds.join() }),
    }
    const child = fork(script, { env, execArgv: [] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const service: Service = { name, child, answered: new Set(), left: new Set() }
    child.on('message', (message: Message) => this.#receive(service, message))
    await expect.poll(() => service.address, { message: `${name} has started` }).toBeDefined()
    this.running.add(service)
    return service
  }

  async stop(service: Service): Promise<void> {
    this.running.delete(service)
    service.child.kill('SIGTERM')
    await once(service.child, 'exit')
    for (const { left } of this.running) await expect.poll(() => left).toContain(service.name)
  }

  async untilAllCallEachOther(): Promise<void> {
    const all = [...this.running]
    const missing = (): string[] =>
      all.flatMap(({ name, answered }) =>
        all.filter((other) => !answered.has(other.name)).map((other) => `${name} → ${other.name}`),
      )
    await expect.poll(missing).toEqual([])
  }

  #receive(service: Service, message: Message): void {
    if (message.is === 'started') service.address = message.address
    else if (message.is === 'answer') service.answered.add(message.node)
    else if (message.is === 'fault') this.faults.push(`${service.name}: ${message.text}`)
    else if (message.reason === 'left') service.left.add(message.node)
    else this.faults.push(`${service.name}: ${message.node} is down as ${message.reason}`)
  }
}

testWithRelease(
  'a rolling upgrade with a secret takes no living node down, and loses no call',
  async (released) => {
    const present = await projectWithPackage()
    const services = new Services()
    for (let slot = 0; slot < SIZE; slot++) await services.start(released, `old-${slot}`)
    await services.untilAllCallEachOther()

    for (const [slot, old] of [...services.running].entries()) {
      await services.stop(old)
      await services.start(present, `new-${slot}`)
      await services.untilAllCallEachOther()
      expect(services.faults).toEqual([])
    }
  },
)
