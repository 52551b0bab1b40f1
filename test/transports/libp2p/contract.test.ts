import { transportContract } from '../contract/contract.ts'
import { harnessOf, makeDefault } from './contract-harness.ts'

transportContract('the default node', () => harnessOf(makeDefault))
