export type { AccessOptions, Secret } from '../../tracker/ports.ts'
export { fromLibp2p, libp2pTransport } from './create.ts'
export type { ReloadableTransport } from './create.ts'
export { MESH_DEFAULTS, NODE_DEFAULTS } from './options.ts'
export type {
  FromLibp2pOptions,
  JoinFunction,
  Libp2pNode,
  Libp2pTransportOptions,
  MeshOptions,
} from './options.ts'
export { swarmKey } from './stack/swarm-key.ts'
