import type { CutWork } from '../registration/server-closer.ts'

const MORE_TIME = 'Raise graceMs if the work needs more time'

/** The name of one and of several, and what to do. */
const KINDS = {
  requests: ['open request', 'open requests', MORE_TIME],
  streams: ['streaming response', 'streaming responses', 'End streams when registry.stopping aborts'],
  upgrades: [
    'WebSocket or other upgraded connection',
    'WebSockets or other upgraded connections',
    'Close WebSockets when registry.stopping aborts, as guardSocket(socket, { until: registry.stopping }) does',
  ],
  connections: ['TCP connection', 'TCP connections', 'End TCP connections when registry.stopping aborts'],
  untils: ['unfinished function "until"', 'unfinished functions "until"', MORE_TIME],
} as const satisfies Record<keyof CutWork | 'untils', readonly [string, string, string]>

/** How much a drain has cut, of which kinds, and what to do. Undefined if it has cut nothing. */
export function describeCut(servers: readonly CutWork[], untils: number): string | undefined {
  const found = Object.entries(KINDS).flatMap(([kind, [one, several, cure]]) => {
    const count =
      kind === 'untils' ? untils : servers.reduce((sum, cut) => sum + cut[kind as keyof CutWork], 0)
    return count === 0 ? [] : { what: `${count} ${count === 1 ? one : several}`, cure }
  })
  if (found.length === 0) return undefined
  return [found.map(({ what }) => what).join(', '), ...new Set(found.map(({ cure }) => cure))].join('. ')
}
