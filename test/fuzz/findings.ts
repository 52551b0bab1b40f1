import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { RollcallError } from '../../src/base/errors.ts'

export const CORPUS = new URL('corpus/', import.meta.url)

/** Longest time for a message, ms, on a machine that runs the loop of `slowness` in `CALIBRATION_MS`. */
const MAX_MS = 100
const CALIBRATION_MS = 10
/** A garbage collection may slow down one run, but hardly all of them. */
const MAX_RUNS = 5

/** Runs parsers, and saves each input with which a parser breaks a rule. */
export class Findings {
  readonly #known = new Set<string>()
  readonly #checked: () => void

  /** @param checked - called after each input */
  constructor(checked: () => void) {
    this.#checked = checked
  }

  get count(): number {
    return this.#known.size
  }

  /** Checks that `read` throws nothing but a `RollcallError`, and does not take long. */
  async check(name: string, input: Uint8Array, read: (input: Uint8Array) => unknown): Promise<void> {
    let fastestMs = Infinity
    for (let runs = 0; runs < MAX_RUNS && fastestMs > MAX_MS; runs++) {
      const start = cpuMs()
      try {
        await read(input)
      } catch (error) {
        if (!(error instanceof RollcallError)) this.add(name, error, input)
      }
      fastestMs = Math.min(fastestMs, cpuMs() - start)
    }
    if (fastestMs > MAX_MS && fastestMs > MAX_MS * slowness())
      this.add(name, `it takes ${fastestMs.toFixed(0)} ms`, input)
    this.#checked()
  }

  /** Reports each fault once, and adds its input to the corpus. */
  add(name: string, fault: unknown, input: Uint8Array): void {
    const text = fault instanceof Error ? (fault.stack ?? fault.message) : String(fault)
    const id = `${name}: ${text.replaceAll(/\d+/g, 'N')}`
    if (this.#known.has(id)) return
    this.#known.add(id)
    const file = `${name}-${createHash('sha256').update(input).digest('hex').slice(0, 8)}.bin`
    writeFileSync(new URL(file, CORPUS), input)
    process.stdout.write(`FAILED ${name}, test/fuzz/corpus/${file}: ${text}\n`)
  }
}

/** CPU time of this process, ms. Unlike the real time, it does not include the time of other processes. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

/** How many times slower than a fast machine this one is now. At least 1. */
function slowness(): number {
  const start = cpuMs()
  let hash = ''
  for (let i = 0; i < 5_000; i++) hash = createHash('sha256').update(hash).digest('hex')
  return Math.max(1, (cpuMs() - start) / CALIBRATION_MS)
}
