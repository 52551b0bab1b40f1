import type * as Package from 'socket.io-adapter'
import { loadPackage } from './load-package.ts'
import loader from './socket-io-adapter.cjs'

export const { Adapter, ClusterAdapter, MessageType } = loadPackage(
  'socket.io-adapter',
  2,
  loader.attempt,
) as typeof Package
