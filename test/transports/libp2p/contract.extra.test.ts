import { generateKeyPair } from '@libp2p/crypto/keys'
import { transportContract } from '../contract/contract.ts'
import { harnessOf, makeDefault } from './contract-harness.ts'
import { createBorrowed } from './harness.ts'

transportContract('a node of the caller', () => {
  const keys = new Map<string, Awaited<ReturnType<typeof generateKeyPair>>>()
  return harnessOf(async ({ identity, join }) => {
    const key =
      (identity === undefined ? undefined : keys.get(identity)) ?? (await generateKeyPair('Ed25519'))
    if (identity !== undefined) keys.set(identity, key)
    return createBorrowed({ join }, key)
  })
})

let created = 0
transportContract('default nodes and nodes of the caller in one cluster', () =>
  harnessOf(async ({ identity, join }, directory) => {
    created += 1
    // A node with a fixed identity is always a default node, which has an identity file.
    if (identity !== undefined || created % 2 === 0) {
      return makeDefault({ join, ...(identity === undefined ? {} : { identity }) }, directory)
    }
    return createBorrowed({ join })
  }),
)
