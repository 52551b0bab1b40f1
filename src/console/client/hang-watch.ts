import type { Socket } from 'node:net'
import { clearInterval, setInterval } from '../../base/timers.ts'
import { encodeMessage } from '../message.ts'
import { endpoints } from '../endpoints.ts'
import { codeOf, hangs } from '../path-errors.ts'

const FIRST_ANSWER_SECONDS = 10
/** Work that has begun gets as long as a silent node does by default. */
const LATER_ANSWER_SECONDS = 30

/**
 * Destroys the socket with `ROLLCALL_CONSOLE_TIMEOUT` if its process hangs. A drain or a watch may be silent for any time.
 * So a second connection asks for a sign of life, an empty command that the console refuses. Returns a function that stops it.
 */
export function watchForHang(socket: Socket, path: string): () => void {
  let probe: Promise<Socket | undefined> | undefined
  let bytesRead = 0
  let limit = FIRST_ANSWER_SECONDS
  // Counted, because the time in which this client was suspended says nothing about the process.
  let silentSeconds = 0
  const heard = (): void => {
    silentSeconds = 0
    limit = LATER_ANSWER_SECONDS
    bytesRead = socket.bytesRead
  }
  const answered = (): undefined => {
    probe = undefined
    heard()
  }
  // On Windows, the connection itself needs an answer.
  const failed = (error: unknown): undefined =>
    codeOf(error) === 'ROLLCALL_CONSOLE_TIMEOUT' ? (probe = undefined) : answered()
  const stopped = new AbortController()
  const ask = (other: Socket): Socket => {
    other.on('error', () => undefined).once('close', answered)
    other.write(encodeMessage({ kind: 'call', command: '', args: {} }))
    return other.resume()
  }
  const timer = setInterval(() => {
    if (socket.bytesRead > bytesRead) heard()
    else if (++silentSeconds < limit) probe ??= endpoints.connectTo(path, stopped.signal).then(ask, failed)
    else socket.destroy(hangs(path, limit))
  }, 1_000)
  const stop = (): void => {
    clearInterval(timer)
    stopped.abort()
    void probe?.then((other) => other?.destroy())
  }
  socket.once('close', stop)
  return stop
}
