/** This folder is a package of its own, so npm can install libp2p 2 next to libp2p 3. */
export { createLibp2p } from 'libp2p'
