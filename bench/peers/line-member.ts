import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { monotonicNow } from '../../test/processes/child-protocol.ts'
import type { Member } from './system.ts'

interface Settle {
  readonly resolve: (value: number) => void
  readonly reject: (error: Error) => void
}

/**
 * A process in another language. It reads commands from its standard input, as lines like `7 register known-1`, and
 * answers with lines like `7 ok 123.45` or `7 error REASON`. As soon as it can, it prints `0 ok 0`.
 */
export class LineMember implements Member {
  /** Resolves when the process can be asked. */
  readonly ready: Promise<number>
  readonly pid: number
  readonly #process: ChildProcess
  readonly #ended: Promise<unknown>
  readonly #asked = new Map<string, Settle>()
  #next = 0

  constructor(command: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'], env })
    this.#process = child
    this.pid = child.pid ?? 0
    this.ready = this.#answer()
    createInterface({ input: child.stdout }).on('line', (line) => this.#receive(line))
    // The process can end before it has read a command.
    child.stdin.on('error', () => undefined)
    this.#ended = once(child, 'exit').then(() => {
      for (const { reject } of this.#asked.values()) reject(new Error(`${command} has ended`))
    })
  }

  ask(name: string, ...args: readonly (string | number)[]): Promise<number> {
    const answer = this.#answer()
    this.#process.stdin?.write(`${[this.#next - 1, name, ...args].join(' ')}\n`)
    return answer
  }

  async kill(): Promise<number> {
    const at = monotonicNow()
    this.#process.kill('SIGKILL')
    await this.#ended
    return at
  }

  /** Waits for the answer with the next number. */
  #answer(): Promise<number> {
    return new Promise((resolve, reject) => this.#asked.set(String(this.#next++), { resolve, reject }))
  }

  #receive(line: string): void {
    const [id = '', result, ...rest] = line.split(' ')
    const settle = this.#asked.get(id)
    this.#asked.delete(id)
    if (result === 'ok') settle?.resolve(Number(rest[0]))
    else settle?.reject(new Error(rest.join(' ')))
  }
}
