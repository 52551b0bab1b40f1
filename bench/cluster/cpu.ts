import { readFile } from 'node:fs/promises'

/** The unit of CPU time in /proc. It is the same on every Linux that Node supports. */
const TICKS_PER_S = 100

/** Returns the CPU time of a process since its start, in seconds. Reads it from /proc, which costs the process nothing. */
export async function cpuSecondsOf(pid: number): Promise<number> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8')
  // After the process name in brackets, field 12 is utime and field 13 is stime.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_S
}

/** How often the main thread of a process has gone to sleep since its start. */
async function wakeUpsOf(pid: number): Promise<number> {
  return Number(
    /^voluntary_ctxt_switches:\s+(\d+)$/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1],
  )
}

const totalOf =
  (read: (pid: number) => Promise<number>) =>
  async (processes: readonly { readonly pid: number }[]): Promise<number> =>
    (await Promise.all(processes.map(({ pid }) => read(pid)))).reduce((sum, each) => sum + each, 0)

export const totalCpuOf = totalOf(cpuSecondsOf)
export const totalWakeUpsOf = totalOf(wakeUpsOf)
