import * as libp2p3 from '../../libp2p3/index.ts'
import { transportContract } from '../contract/contract.ts'
import { harnessOf, v2 } from './contract-harness.ts'
import { createV3 } from './harness.ts'

transportContract('libp2p 3', () => {
  const keys = new Map<string, Awaited<ReturnType<typeof libp2p3.generateKeyPair>>>()
  return harnessOf(async ({ identity, join }) => {
    const key =
      (identity === undefined ? undefined : keys.get(identity)) ?? (await libp2p3.generateKeyPair('Ed25519'))
    if (identity !== undefined) keys.set(identity, key)
    return createV3({ join }, key)
  })
})

let created = 0
transportContract('libp2p 2 and 3 in one cluster', () =>
  harnessOf(async ({ identity, join }, directory) => {
    created += 1
    // A node with a fixed identity always runs on libp2p 2, because the two versions store keys differently.
    if (identity !== undefined || created % 2 === 0) {
      return v2({ join, ...(identity === undefined ? {} : { identity }) }, directory)
    }
    return createV3({ join })
  }),
)
