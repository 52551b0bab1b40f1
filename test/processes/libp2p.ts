/** The packages of a node that a user builds. Processes with the default node do not load them. */
export { gossipsub } from '@libp2p/gossipsub'
export { identify } from '@libp2p/identify'
export { noise } from '@libp2p/noise'
export { preSharedKey } from '@libp2p/pnet'
export { tcp } from '@libp2p/tcp'
export { yamux } from '@libp2p/yamux'
export { createLibp2p } from 'libp2p'
