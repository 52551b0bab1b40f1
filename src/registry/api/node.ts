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
  | 'catchingUp'
  | 'readiness'
  | 'thaw'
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
  /** Whether the node is behind after a pause of its process. */
  readonly thaw: Pick<LocalNode['thaw'], 'isBehind' | 'pauses' | 'whenOver'>
  /** How far the node has come in joining its cluster. */
  readonly catchingUp: Pick<LocalNode['catchingUp'], 'seedSearch' | 'seemsFirst'>
  readonly options: Pick<LocalNode['options'], 'maxMetaBytes'>
  readonly transport: Pick<
    LocalNode['transport'],
    'isOnAllInterfaces' | 'listenHosts' | 'simulatedServer' | 'simulatedHttp'
  >
}
