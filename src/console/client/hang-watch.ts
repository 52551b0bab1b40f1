import type { Socket } from 'node:net'
import { RollcallError } from '../../base/errors.ts'
import { clearInterval, setInterval } from '../../base/timers.ts'
import { encodeMessage } from '../message.ts'
import { connectTo } from '../socket-file.ts'

const FIRST_ANSWER_SECONDS = 10
/** Work that has begun gets as long as a silent node does by default. */
const LATER_ANSWER_SECONDS = 30

/**
 * Destroys the socket with `ROLLCALL_CONSOLE_TIMEOUT` if its process hangs. A drain or a watch may be silent for any time.
 * So a second connection asks for a sign of life, which consoles of all versions give. Returns a function that stops it.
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
  const ask = (other: Socket): Socket => {
    other.on('error', () => undefined).once('close', answered)
    other.write(encodeMessage({ kind: 'call', command: '', args: {} }))
    return other.resume()
  }
  const timer = setInterval(() => {
    if (socket.bytesRead > bytesRead) heard()
    else if (++silentSeconds < limit) probe ??= connectTo(path).then(ask, answered)
    else {
      const message = `The process at ${path} did not answer for ${limit} s: it hangs or is stopped. It may still run the request when it continues`
      socket.destroy(new RollcallError('ROLLCALL_CONSOLE_TIMEOUT', message))
    }
  }, 1_000)
  const stop = (): void => {
    clearInterval(timer)
    void probe?.then((other) => other?.destroy())
  }
  socket.once('close', stop)
  return stop
}
