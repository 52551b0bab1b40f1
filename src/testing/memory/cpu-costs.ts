import type { Clock } from '../../base/time/clock.ts'

/**
 * What the work of a real node costs, in ms of CPU time. The figures are for a process in its first minute, whose code is not
 * optimised yet. `npm run bench -- cluster work` measures single messages at an idle process, which cost about twice as much.
 * The cost of a byte is that of a sync of 600 kB.
 */
export const CPU_MS = {
  /** One side of a new connection. */
  handshake: 45,
  /** To send or to read any message. A probe has two of them, and a sync without entries has about twelve. */
  message: 0.5,
  /** To check and apply a gossip message that is no duplicate. */
  gossip: 1.1,
  /** To read one byte. */
  byte: 0.00045,
} as const

/** Charges work to the process that has this clock. Only a simulated process with a share of a CPU becomes slower. */
export function spend(clock: Clock & { spend?(cpuMs: number): void }, cpuMs: number): void {
  clock.spend?.(cpuMs)
}
