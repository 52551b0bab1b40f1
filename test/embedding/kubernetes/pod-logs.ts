import { closeSync, fstatSync, openSync, readdirSync, readSync } from 'node:fs'
import { join } from 'node:path'

/** Reads what pods print. The kubelet deletes the log of a pod that has ended, so this keeps each file open. */
export function followLogs(folder: string) {
  const files = new Map<string, { pod: string; descriptor: number }>()
  function openNew(): void {
    try {
      for (const path of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
        // The path is NAMESPACE_POD_ID/CONTAINER/RESTARTS.log.
        if (path.endsWith('.log') && !files.has(path))
          files.set(path, { pod: path.split('_')[1]!, descriptor: openSync(join(folder, path), 'r') })
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  const timer = setInterval(openNew, 250)

  return {
    /** The lines of all pods since this time. */
    since: (time: number) =>
      [...files.values()].flatMap(({ pod, descriptor }) => {
        const bytes = Buffer.alloc(fstatSync(descriptor).size)
        readSync(descriptor, bytes, { position: 0 })
        return [...String(bytes).matchAll(/^(\S+) (\w+) \w (.*)\n/gm)]
          .filter(([, at]) => Date.parse(at!) >= time)
          .map(([, at, stream, text]) => ({ pod, at: at!, stream: stream!, text: text! }))
      }),
    stop(): void {
      clearInterval(timer)
      for (const { descriptor } of files.values()) closeSync(descriptor)
    },
  }
}
