import { useEffect, useRef, useState } from 'preact/hooks'
import { messageOf, ReadError } from '../data/read-error.ts'
import { Refresher } from '../data/refresher.ts'
import { clock } from './clock.ts'

const RETRY_MS = 3_000

/** The last answer, and why the last read failed. Both are missing until the first read has ended. */
export interface Reading<Value> {
  readonly value?: Value | undefined
  readonly error?: string | undefined
}

export interface ReadOptions {
  /** Names what is read. The answer for an earlier key is dropped. Undefined: nothing is read. */
  readonly key: string | undefined
  /** Another value causes another read, at most once in `minIntervalMs`. */
  readonly revision?: unknown
  /** Default 1,000. */
  readonly minIntervalMs?: number
  /** Time between two reads without a change. Default: there are none. */
  readonly everyMs?: number
}

/** Reads from the server while the component is shown. It repeats a failed read, unless the request itself was wrong. A hidden tab does not poll. */
export function useRead<Value>(
  read: () => Promise<Value>,
  { key, revision, minIntervalMs = 1_000, everyMs = Infinity }: ReadOptions,
): Reading<Value> {
  const [reading, setReading] = useState<Reading<Value> & { readonly key?: string }>({})
  const latest = useRef(read)
  latest.current = read
  const refresher = useRef<Refresher | undefined>(undefined)
  useEffect(() => {
    if (key === undefined) return undefined
    let isCurrent = true
    const own: Refresher = new Refresher({
      async read() {
        if (document.hidden && everyMs !== Infinity) return
        const value = await latest.current()
        if (isCurrent) setReading({ key, value })
      },
      onError(error) {
        if (isCurrent) setReading({ key, error: messageOf(error) })
        const isFinal = error instanceof ReadError && error.status < 500 && error.status !== 429
        if (!isFinal) clock.setTimer(() => own.request(), RETRY_MS)
      },
      clock,
      minIntervalMs,
      maxIntervalMs: everyMs,
    })
    refresher.current = own
    return () => {
      isCurrent = false
      own.stop()
    }
  }, [key, everyMs])
  useEffect(() => refresher.current?.request(), [key, everyMs, revision])
  return reading.key === key ? reading : {}
}
