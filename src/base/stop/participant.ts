import type { Clock } from '../time/clock.ts'
import { setDeadline } from '../time/deadline.ts'

const MORE_TIME = 'Raise graceMs if the work needs more time'
/** Such a handler looks like a slow one, so the log names both causes. */
export const NO_AWAIT = 'A handler must not await shutdown(), close() or serve(), since a stop waits for it'

/** For each kind of work: the name of one, the name of several, and what to do. */
const KINDS = {
  requests: ['open request', 'open requests', MORE_TIME, NO_AWAIT],
  unread: ['response that is still being sent', 'responses that are still being sent', MORE_TIME],
  streams: ['streaming response', 'streaming responses', 'End streams when registry.stopping aborts'],
  upgrades: [
    'WebSocket or other upgraded connection',
    'WebSockets or other upgraded connections',
    'Close WebSockets when registry.stopping aborts, as guardSocket(socket, { until: registry.stopping }) does',
  ],
  connections: ['TCP connection', 'TCP connections', 'End TCP connections when registry.stopping aborts'],
  handlers: ['running handler', 'running handlers', MORE_TIME, NO_AWAIT],
  grpcServers: ['gRPC server, with any open calls', 'gRPC servers, with any open calls', MORE_TIME],
  proxied: ['request through the proxy', 'requests through the proxy', MORE_TIME],
  tunnels: ['WebSocket through the proxy', 'WebSockets through the proxy', 'Let their clients reconnect'],
  holds: [
    'hold of a key',
    'holds of keys',
    'Release a hold when its signal aborts, and before you await a stop',
  ],
  untils: ['unfinished function "until"', 'unfinished functions "until"', MORE_TIME],
} as const

/** How much work of each kind was cut. */
export type Lost = Partial<Record<keyof typeof KINDS, number>>

/** Something with work that a stop waits for, such as a server. Its methods are idempotent, and never fail. */
export interface Participant {
  /** It takes work until the others have finished, because they may need it, but at most for half of `graceMs`. */
  readonly isLast?: boolean
  /** The drain has begun, but new work still comes. */
  begin?(): void
  /** Takes no new work, and resolves when it has none left. */
  finish(): Promise<unknown>
  /** Ends what is left after `finish`. */
  cut(): Lost
  /** How much longer a caller waits for a response that has not begun, ms. It extends a stop with the default `graceMs`. */
  awaitedMs?(): number
  /** For a registry that closes without a drain: resolves when the requests of this moment have ended. */
  whenAnswered?(): Promise<unknown>
}

/** Stops one participant outside of a drain. Calls `onCut` if `graceMs` was too short. */
export async function finishWithin(
  participant: Participant,
  clock: Clock,
  graceMs: number,
  onCut?: (lost: Lost) => void,
): Promise<void> {
  const cut = (): void => {
    const lost = participant.cut()
    onCut?.(lost)
  }
  const timer = setDeadline(clock, cut, graceMs)
  await participant.finish()
  timer.cancel()
}

/** How much was cut, of which kinds, and what to do. Undefined if nothing was. */
export function describeLost(all: readonly Lost[]): string | undefined {
  const found = Object.entries(KINDS).flatMap(([kind, [one, several, ...cures]]) => {
    const count = all.reduce((sum, lost) => sum + (lost[kind as keyof Lost] ?? 0), 0)
    return count === 0 ? [] : { what: `${count} ${count === 1 ? one : several}`, cures }
  })
  if (found.length === 0) return undefined
  return [found.map(({ what }) => what).join(', '), ...new Set(found.flatMap(({ cures }) => cures))].join(
    '. ',
  )
}
