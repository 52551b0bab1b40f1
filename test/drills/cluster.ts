import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { HttpServerOptions } from '../../src/http/index.ts'
import type { CreateRegistryOptions } from '../../src/index.ts'
import { loadIdentity } from '../../src/transports/libp2p/storage/identity-file.ts'
import { bundled } from '../support/bundled.ts'
import { Lab, raisePriority } from '../hosts/lab.ts'
import { Fleet, until, type Child } from '../processes/fleet.ts'
import type { MemberCommands, Offer } from './member.ts'
import { SERVICE, type Mark } from './trace.ts'

const SECRET = 'the secret of the drills'
export const TOKEN = 'the-token-of-the-drills'
export const ADMIN_TOKEN = 'the-admin-token-of-the-drills'
const SERVICE_PORT = 8080

export interface ClusterOptions {
  /** Options of each node. */
  readonly registry: CreateRegistryOptions
  readonly http?: HttpServerOptions
  /** How long one attempt of the client waits. */
  readonly callTimeoutMs: number
  /** Whether the periods are so short that the processes must not wait for other work of this machine. */
  readonly isUrgent: boolean
}

/** A host of a drill. It has its own network namespace and its own folder. */
export class Machine {
  readonly number: number
  readonly name: string
  readonly zone: string
  readonly ip: string
  /** The HTTP API of its node. */
  readonly url: string
  /** Where it offers the service. */
  readonly address: string
  readonly folder: string
  /** The id of its node. */
  id = ''
  child!: Child<MemberCommands>

  constructor(number: number, name: string, zone: string, root: string) {
    this.number = number
    this.name = name
    this.zone = zone
    this.ip = `10.77.0.${number}`
    this.url = `http://${this.ip}:7780`
    this.address = `http://${this.ip}:${SERVICE_PORT}`
    this.folder = join(root, name)
  }

  /** The readiness probe writes into `data`, and the state file is there. */
  path(name: 'secret' | 'identity' | 'data'): string {
    return join(this.folder, name)
  }

  /** Waits until its process has seen something, at or after `since`. Returns the first such mark. */
  async sees(
    kind: Mark['kind'] | readonly Mark['kind'][],
    about: Machine | undefined,
    since: number,
  ): Promise<Mark> {
    const fits = (mark: Mark) =>
      [kind].flat().includes(mark.kind) && (about === undefined || mark.node === about.name)
    let found: Mark | undefined
    await until(async () => (found = (await this.child.ask('marks', since)).find(fits)) !== undefined, {
      what: `${this.name} sees ${[kind].flat().join(' or ')} of ${about?.name ?? 'any node'}`,
    })
    return found!
  }

  /** Waits until exactly these machines have a ready instance of the service here. */
  async finds(machines: readonly Machine[]): Promise<void> {
    const expected = machines.map(({ name }) => name).join()
    let found = ''
    await until(async () => (found = (await this.child.ask('ready', SERVICE)).sort().join()) === expected, {
      what: () => `${this.name} finds "${expected}", not "${found}"`,
    })
  }
}

/**
 * Five real processes in network namespaces. Zone a has the node of the operator, the client, and one instance of the
 * service. Zone b has two more instances.
 */
export class Cluster {
  readonly lab: Lab
  readonly folder: string
  readonly ops: Machine
  readonly client: Machine
  readonly servers: readonly [Machine, Machine, Machine]
  readonly machines: readonly Machine[]
  readonly options: ClusterOptions
  readonly #fleet: Fleet<MemberCommands>

  private constructor(lab: Lab, folder: string, script: URL, options: ClusterOptions) {
    this.lab = lab
    this.folder = folder
    this.options = options
    this.#fleet = new Fleet(script, ['--expose-gc'])
    this.ops = new Machine(1, 'ops-1', 'a', folder)
    this.client = new Machine(2, 'orders-1', 'a', folder)
    this.servers = [
      new Machine(3, 'billing-1', 'a', folder),
      new Machine(4, 'billing-2', 'b', folder),
      new Machine(5, 'billing-3', 'b', folder),
    ]
    this.machines = [this.ops, this.client, ...this.servers]
  }

  /** Starts a cluster whose nodes agree, and whose client calls the service. */
  static async open(options: ClusterOptions): Promise<Cluster> {
    const script = await bundled(new URL('./member.ts', import.meta.url))
    const lab = await Lab.open(5)
    const cluster = new Cluster(lab, await mkdtemp(join(tmpdir(), 'rollcall-drill-')), script, options)
    try {
      await cluster.#form()
      return cluster
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  async close(): Promise<void> {
    await this.#fleet.end()
    await this.lab.close()
    await rm(this.folder, { recursive: true, force: true })
  }

  async #form(): Promise<void> {
    for (const machine of this.machines) {
      await mkdir(machine.path('data'), { recursive: true, mode: 0o700 })
      await writeFile(machine.path('secret'), SECRET)
      machine.id = (await loadIdentity(machine.path('identity'))).publicKey.toString()
    }
    await Promise.all(this.machines.map((machine) => this.#start(machine, {})))
    await this.settle()
    await this.client.child.ask('call', this.options.callTimeoutMs)
    for (const server of this.servers) await this.client.sees('call_served', server, 0)
  }

  /** Waits until each node trusts all others, and finds all instances of the service. */
  async settle(): Promise<void> {
    for (const machine of this.machines) {
      await until(async () => (await machine.child.ask('up')).length === this.machines.length, {
        what: `${machine.name} sees all nodes up`,
      })
      await machine.finds(this.servers)
    }
  }

  /** Kills the process of a machine, and starts a new one. Rejects with the error of its start. */
  async restart(machine: Machine, offer: Partial<Offer> = {}): Promise<void> {
    await machine.child.kill()
    await this.#start(machine, offer)
  }

  async #start(machine: Machine, offer: Partial<Offer>): Promise<void> {
    const { name, zone, ip, folder } = machine
    const child = this.#fleet.spawn({
      through: this.launcher(machine),
      env: { XDG_RUNTIME_DIR: folder },
    })
    machine.child = child
    if (this.options.isUrgent) raisePriority(child.pid)
    const options = {
      ...this.options.registry,
      name,
      zone,
      listen: `${ip}:7400`,
      // Each zone has a seed.
      join: [this.ops, this.servers[1]].map((seed) => `${seed.ip}:7400`),
      identityFile: machine.path('identity'),
      stateFile: join(machine.path('data'), 'state'),
      administrators: [this.ops.id],
    }
    const http = { host: ip, allowAnyone: true, token: TOKEN, adminToken: ADMIN_TOKEN, ...this.options.http }
    machine.id = await child.ask('open', options, machine.path('secret'), http)
    if (!this.servers.includes(machine)) return
    const probeFile = join(machine.path('data'), 'probe')
    await child.ask('offer', {
      ip,
      port: SERVICE_PORT,
      version: '1.0.0',
      probeFile,
      isBroken: false,
      ...offer,
    })
  }

  /**
   * The first words of a command line that starts a process on a machine. The process gets its own session, because Linux
   * shares the CPU between sessions first. A priority alone does not protect it from other work.
   */
  launcher(machine: Machine): readonly string[] {
    return ['setsid', ...this.lab.on(machine.number)]
  }

  /** Blocks all traffic between the two zones. */
  async splitZones(): Promise<void> {
    const numbersIn = (zone: string) =>
      this.machines.flatMap((each) => (each.zone === zone ? each.number : []))
    await Promise.all([
      this.lab.cut(numbersIn('a'), numbersIn('b')),
      this.lab.cut(numbersIn('b'), numbersIn('a')),
    ])
  }

  /** Counts the calls of the client that began at or after `since`. */
  async calls(since: number): Promise<{ readonly calls: number; readonly failed: number }> {
    const calls = (await this.client.child.ask('marks', since)).filter(({ kind }) => kind.startsWith('call_'))
    return { calls: calls.length, failed: calls.filter(({ kind }) => kind === 'call_failed').length }
  }
}
