import type { LocalNode } from '../../tracker/local-node.ts'

/** What a registry needs of the node on which it runs. Each of its parts picks from this. */
export type RegistryNode = Pick<
  LocalNode,
  | 'tracker'
  | 'clock'
  | 'ticks'
  | 'options'
  | 'transport'
  | 'views'
  | 'knowledge'
  | 'waits'
  | 'deliveries'
  | 'seedSearch'
  | 'stalled'
  | 'nodeInfo'
  | 'has'
  | 'progress'
  | 'closeHooks'
  | 'afterEvents'
  | 'pubsub'
>

/** @internal What a registry tells the layers above it, such as calls and `serve`, about its node. */
export interface NodeState {
  readonly knowledge: Pick<LocalNode['knowledge'], 'state' | 'has' | 'when' | 'setFirstNodeRule'>
  readonly seedSearch: Pick<LocalNode['seedSearch'], 'begin'>
  readonly options: Pick<LocalNode['options'], 'maxMetaBytes'>
  readonly transport: Pick<
    LocalNode['transport'],
    'isOnAllInterfaces' | 'listenHosts' | 'simulatedServer' | 'simulatedHttp'
  >
}
