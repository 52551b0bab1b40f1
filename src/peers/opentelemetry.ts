import type * as Peer from '@opentelemetry/api'
import { loadPeer } from './load-peer.ts'
import peer from './opentelemetry.cjs'

export const { metrics } = loadPeer('@opentelemetry/api', 1, peer.attempt) as typeof Peer
