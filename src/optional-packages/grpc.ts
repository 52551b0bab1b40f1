import type * as Package from '@grpc/grpc-js'
import { loadPackage } from './load-package.ts'
import loader from './grpc.cjs'

export const { connectivityState, experimental, Metadata, status } = loadPackage(
  '@grpc/grpc-js',
  1,
  loader.attempt,
) as typeof Package
