import type { LocalNode } from '../tracker/local-node.ts'

/** What a presence needs of the node on which it runs. Each of its parts picks from this. */
export type PresenceNode = Pick<
  LocalNode,
  | 'tracker'
  | 'clock'
  | 'options'
  | 'progress'
  | 'knowledge'
  | 'deliveries'
  | 'monitored'
  | 'closeHooks'
  | 'has'
  | 'countKeys'
  | 'nodeInfo'
  | 'warn'
>
