import dns from 'node:dns/promises'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startRegistry } from './dialling/started-registries.ts'

function answerWith(lookup: () => Promise<never>): void {
  const spy = vi.spyOn(dns, 'lookup').mockImplementation(lookup)
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

test('the first warning of a node whose lookups hang names DNS, and so do the next one and a join timeout', async () => {
  answerWith(() => new Promise(() => undefined))
  const warnings: string[] = []
  await startRegistry({ join: 'seeds.test:7400' }, warnings)
  await expect(startRegistry({ join: 'seeds.test:7400', joinTimeoutMs: 10_000 })).rejects.toThrow(
    'seeds.test:7400 (DNS does not answer',
  )
  await expect
    .poll(() => warnings)
    .toEqual([
      expect.stringMatching(/DNS does not answer for seeds\.test,.*name servers/),
      expect.stringMatching(/is alone.*seeds\.test:7400: DNS does not answer/),
    ])
})

test('a name in listen is not blamed if DNS fails', async () => {
  answerWith(() => Promise.reject(Object.assign(new Error('getaddrinfo EAI_AGAIN'), { code: 'EAI_AGAIN' })))
  await expect(startRegistry({ listen: 'web-1.test:7400' })).rejects.toThrow('listen: DNS does not answer')
})
