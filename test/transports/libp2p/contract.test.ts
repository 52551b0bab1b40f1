import { transportContract } from '../contract/contract.ts'
import { harnessOf, v2 } from './contract-harness.ts'

transportContract('libp2p 2', () => harnessOf(v2))
