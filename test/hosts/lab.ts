import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { accessSync, constants, existsSync, readdirSync } from 'node:fs'
import { setPriority } from 'node:os'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const run = promisify(execFile)

/** Faults of the network. Probabilities are from 0 to 1. */
export interface NetworkFaults {
  readonly delayMs?: number
  readonly jitterMs?: number
  readonly loss?: number
  /** Probability that a frame overtakes earlier ones. */
  readonly reorder?: number
  readonly repeat?: number
}

/** A connection attempt of a host: the first packet of TCP, or an ARP request, which has port 0. */
export interface Attempt {
  /** Monotonic ms. */
  readonly at: number
  readonly from: number
  readonly to: string
  readonly port: number
}

type Hosts = readonly number[]

/** The library that can change the wall clock of a process. Undefined if it is not installed. */
export const clockLibrary = (): string | undefined =>
  readdirSync('/usr/lib')
    .map((folder) => `/usr/lib/${folder}/faketime/libfaketime.so.1`)
    .find((path) => existsSync(path))

/** If the switch has not ended by itself after this time, it is killed. */
const CLOSE_MS = 10_000

/**
 * Why the lab cannot run on this machine. Undefined if it can. The lab creates network namespaces, so it needs root. It
 * also needs Debian's packages iproute2, nftables, python3 and faketime.
 */
export function whyNot(): string | undefined {
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  for (const command of ['ip', 'ss', 'nft', 'python3']) {
    try {
      execFileSync(command, ['-V'], { stdio: 'ignore' })
    } catch {
      return `${command} is missing (Debian's packages iproute2, nftables and python3)`
    }
  }
  if (clockLibrary() === undefined) return "libfaketime is missing (Debian's package faketime)"
  try {
    accessSync('/dev/net/tun', constants.R_OK | constants.W_OK)
    const namespace = `rollcall-${process.pid}-0`
    for (const change of ['add', 'del']) execFileSync('ip', ['netns', change, namespace], { stdio: 'ignore' })
  } catch {
    return 'the kernel does not allow network namespaces or /dev/net/tun'
  }
  return undefined
}

let labs = 0

/**
 * A network with the hosts 1, 2, … Each host is a network namespace, and a switch connects them and adds faults.
 * Everything is removed when the lab is closed, or when this process ends.
 */
export class Lab {
  readonly #prefix: string
  readonly #switch: ChildProcess
  readonly #answers: ((line: string) => void)[] = []
  readonly #ended: Promise<void>
  /** Hosts that have firewall rules. */
  readonly #walled = new Set<number>()

  private constructor(size: number) {
    labs += 1
    this.#prefix = `rollcall-${process.pid}-${labs}`
    const script = fileURLToPath(new URL('./switch.py', import.meta.url))
    const child = spawn('python3', [script, this.#prefix, String(size)], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#switch = child
    createInterface({ input: child.stdout }).on('line', (line) => this.#answers.shift()?.(line))
    child.stdin.on('error', () => undefined)
    this.#ended = new Promise((resolve) => {
      child.once('exit', () => {
        for (const answer of this.#answers.splice(0)) answer('{"error":"the switch has ended"}')
        resolve()
      })
    })
    raisePriority(child.pid)
  }

  static async open(size: number): Promise<Lab> {
    const why = whyNot()
    if (why !== undefined) throw new Error(`the lab cannot run here: ${why}`)
    const lab = new Lab(size)
    await lab.#answer()
    return lab
  }

  /** The first words of a command line. They run the rest of it on a host. */
  on(host: number): readonly [string, ...string[]] {
    return ['ip', 'netns', 'exec', `${this.#prefix}-${host}`]
  }

  /** Blocks all frames from the first hosts to the second ones. Connections stay open. */
  async cut(from: Hosts, to: Hosts): Promise<void> {
    await this.#order({ do: 'cut', from, to })
  }

  /** Adds a rule of nftables for the packets that a host receives or sends, until `heal`. */
  async addRule(host: number, hook: 'input' | 'output', rule: string): Promise<void> {
    this.#walled.add(host)
    await this.#nft(
      host,
      `table inet lab { chain ${hook}s { type filter hook ${hook} priority 0; ${rule}; }; }`,
    )
  }

  async #nft(host: number, script: string): Promise<void> {
    const [command, ...words] = this.on(host)
    await run(command, [...words, 'nft', script])
  }

  async heal(): Promise<void> {
    const walled = [...this.#walled]
    this.#walled.clear()
    await Promise.all(walled.map((host) => this.#nft(host, 'delete table inet lab')))
    await this.#order({ do: 'heal' })
  }

  async addFaults(faults: NetworkFaults, from?: Hosts, to?: Hosts): Promise<void> {
    await this.#order({ do: 'addFaults', ...faults, from, to })
  }

  async clearFaults(): Promise<void> {
    await this.#order({ do: 'clearFaults' })
  }

  /** The connection attempts since the last call. */
  async attempts(): Promise<readonly Attempt[]> {
    const attempts = (await this.#order({ do: 'attempts' })) as readonly [number, number, string, number][]
    return attempts.map(([seconds, from, to, port]) => ({ at: 1_000 * seconds, from, to, port }))
  }

  async counts(): Promise<{ readonly received: number; readonly lost: number }> {
    return (await this.#order({ do: 'counts' })) as { received: number; lost: number }
  }

  /** Resets all TCP connections of a host with an address. Returns how many there were. */
  async breakConnections(host: number, address: string): Promise<number> {
    const [command, ...words] = [...this.on(host), 'ss', '-K', '-H', '-t', '-n', 'dst', address]
    const { stdout } = await run(command, words)
    return stdout.split('\n').filter((line) => line.includes(address)).length
  }

  async close(): Promise<void> {
    this.#switch.stdin?.end()
    const timer = setTimeout(() => this.#switch.kill('SIGKILL'), CLOSE_MS)
    await this.#ended
    clearTimeout(timer)
  }

  #order(order: object): Promise<unknown> {
    this.#switch.stdin?.write(`${JSON.stringify(order)}\n`)
    return this.#answer()
  }

  async #answer(): Promise<unknown> {
    if (this.#switch.exitCode !== null) throw new Error('the switch has ended')
    const answer: unknown = JSON.parse(await new Promise<string>((resolve) => this.#answers.push(resolve)))
    if (typeof answer === 'object' && answer !== null && 'error' in answer)
      throw new Error(String(answer.error))
    return answer
  }
}

/** Raises the priority of a process. Real hosts have their own CPUs, but these share one machine with other work. */
export function raisePriority(pid: number | undefined): void {
  if (pid !== undefined) setPriority(pid, -10)
}
