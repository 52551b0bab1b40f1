import { readFile } from 'node:fs/promises'

/** The unit of CPU time in /proc. It is the same on every Linux that Node supports. */
const TICKS_PER_S = 100

/** The sum of a user time and the system time after it. Fields count from 0, after the process name in brackets. */
async function secondsAt(pid: number, field: number): Promise<number> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[field]) + Number(fields[field + 1])) / TICKS_PER_S
}

/** Returns the CPU time of a process since its start, in seconds. Reads it from /proc, which costs the process nothing. */
export const cpuSecondsOf = (pid: number): Promise<number> => secondsAt(pid, 11)

export const cpuSecondsOfEndedChildren = (): Promise<number> => secondsAt(process.pid, 13)

/** How often the main thread of a process has gone to sleep since its start. */
async function wakeUpsOf(pid: number): Promise<number> {
  return Number(
    /^voluntary_ctxt_switches:\s+(\d+)$/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1],
  )
}

/** The bytes that a process has read since its start, from sockets and all else. */
async function readBytesOf(pid: number): Promise<number> {
  return Number(/^rchar: (\d+)$/m.exec(await readFile(`/proc/${pid}/io`, 'utf8'))?.[1])
}

const totalOf =
  (read: (pid: number) => Promise<number>) =>
  async (processes: readonly { readonly pid: number }[]): Promise<number> =>
    (await Promise.all(processes.map(({ pid }) => read(pid)))).reduce((sum, each) => sum + each, 0)

export const totalCpuOf = totalOf(cpuSecondsOf)
export const totalReadBytesOf = totalOf(readBytesOf)
export const totalWakeUpsOf = totalOf(wakeUpsOf)
