import type * as Peer from 'undici'
import { loadPeer } from './load-peer.ts'
import peer from './undici.cjs'

export const { Agent, Client, Dispatcher, errors, fetch, Pool, util } = loadPeer(
  'undici',
  7,
  peer.attempt,
) as typeof Peer
