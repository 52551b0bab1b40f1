import { sleep } from '../../base/time/waits.ts'
import type { RegistryNode } from '../api/node.ts'

const POLL_MS = 50

/** Resolves with true when `isReady` holds and other nodes know it, or with false when `ended` aborts. */
export async function untilServing(
  { clock, catchingUp }: Pick<RegistryNode, 'clock' | 'catchingUp'>,
  isReady: () => boolean,
  ended: AbortSignal,
): Promise<boolean> {
  const isLost = (): boolean => ended.aborted || !isReady()
  while (!ended.aborted) {
    if (isReady() && (await catchingUp.delivered(isLost))) return true
    await sleep(clock, POLL_MS, ended).catch(() => undefined)
  }
  return false
}
