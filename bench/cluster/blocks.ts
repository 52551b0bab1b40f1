import { readFileSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { monotonicNow } from '../../test/processes/child-protocol.ts'
import { collectGarbage } from '../services.ts'
import { quantile, type Row } from './report.ts'

/** The longest block of an event loop, and the most CPU time that its thread used within one block, ms. */
export interface Block {
  readonly wallMs: number
  readonly cpuMs: number
}

const PERIOD_MS = 5

const loopDelay = monitorEventLoopDelay({ resolution: 1 })
let longestGapMs = 0
let mostCpuMs = 0

/** CPU time of the main thread, ms. A block that takes longer has waited for other processes. */
const cpuNow = (): number => Number(readFileSync('/proc/self/schedstat', 'utf8').split(' ')[0]) / 1e6

/** Starts to measure the blocks of this process. */
export function watchLoop(): void {
  collectGarbage()
  loopDelay.enable()
  let last = monotonicNow()
  let lastCpu = cpuNow()
  setInterval(() => {
    const now = monotonicNow()
    const cpu = cpuNow()
    longestGapMs = Math.max(longestGapMs, now - last - PERIOD_MS)
    mostCpuMs = Math.max(mostCpuMs, cpu - lastCpu)
    last = now
    lastCpu = cpu
  }, PERIOD_MS).unref()
  takeBlocks()
}

/** Returns the longest block since the last call. Two methods measure it, and the larger value counts. */
export function takeBlocks(): Block {
  const block = {
    wallMs: Math.max(loopDelay.max / 1e6, longestGapMs),
    cpuMs: mostCpuMs,
  }
  loopDelay.reset()
  longestGapMs = 0
  mostCpuMs = 0
  return block
}

/** Shows both times, because a block also includes waiting for a CPU. */
export function blockRow(nodes: string, blocks: readonly Block[]): Row {
  const spread = (values: readonly number[]): string =>
    `${quantile(values, 0.5).toFixed(0)} / ${Math.max(...values).toFixed(0)} ms`
  const wallTimes = blocks.map(({ wallMs }) => wallMs)
  return {
    what: `… longest block of the event loop of ${nodes}`,
    figure: `${spread(wallTimes)}, CPU time ${spread(blocks.map(({ cpuMs }) => cpuMs))}`,
  }
}
