import type * as Peer from '@grpc/grpc-js'
import { loadPeer } from './load-peer.ts'
import peer from './grpc.cjs'

export const { connectivityState, experimental, Metadata, status } = loadPeer(
  '@grpc/grpc-js',
  1,
  peer.attempt,
) as typeof Peer
