import { expect, test } from 'vitest'
import { healthOfNode, isDoubt } from '../../src/page/data/node-health.ts'

test.each([
  [{ status: 'up' }, 'good', 'up', false],
  [{ status: 'up', suspicion: 'unanswered' }, 'warn', 'unanswered', true],
  [{ status: 'down' }, 'warn', 'down', true],
  [{ status: 'down', reason: 'silent' }, 'warn', 'down: silent', true],
  [{ status: 'down', reason: 'refused' }, 'bad', 'dead: refused', true],
  [{ status: 'down', reason: 'disallowed' }, 'bad', 'down: disallowed', true],
  [{ status: 'down', reason: 'left' }, 'neutral', 'left', false],
  [{ status: 'down', reason: 'replaced' }, 'neutral', 'replaced', false],
])('%j is %s, and reads %s', (belief, tone, text, isWrong) => {
  expect([healthOfNode(belief), isDoubt(belief)]).toEqual([{ tone, text }, isWrong])
})
