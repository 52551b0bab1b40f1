import type * as Peer from 'prom-client'
import { loadPeer } from './load-peer.ts'
import peer from './prom-client.cjs'

export const { Counter, Gauge, Histogram, register, Registry } = loadPeer(
  'prom-client',
  15,
  peer.attempt,
) as typeof Peer
