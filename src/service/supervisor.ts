import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { isUnderPm2 } from '../base/stop/signals.ts'

/** systemd sets this variable for a unit with `Type=notify`. */
export const isAwaitedBySystemd = (): boolean => (process.env['NOTIFY_SOCKET'] ?? '') !== ''

/** Tells pm2 or systemd that this process is ready, if one of them has started it. Rejects if systemd cannot be told. */
export async function notifySupervisor(): Promise<void> {
  // Without the callback, a channel that has just closed would end the process.
  if (isUnderPm2()) process.send?.('ready', () => undefined)
  // Node cannot send to a Unix datagram socket.
  else if (isAwaitedBySystemd()) await promisify(execFile)('systemd-notify', ['--ready'])
}
