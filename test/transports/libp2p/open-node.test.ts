import dns from 'node:dns/promises'
import { existsSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry, createTracker } from '../../../src/index.ts'
import { libp2pTransport } from '../../../src/transports/libp2p/index.ts'
import { fileWith } from '../../node/settings/files.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

const SECRET = 'the secret of this year'
const refusal = (address: string) => ({
  code: 'ROLLCALL_INVALID_OPTION',
  message: expect.stringContaining(`would listen on ${address} without a secret`) as string,
})

function resolveNamesTo(address: string): void {
  const spy = vi.spyOn(dns, 'lookup').mockResolvedValue([{ address, family: 4 }] as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

describe.each([createRegistry, createTracker, libp2pTransport])('%o', (create) => {
  test.each([
    ['0.0.0.0:0', '0.0.0.0:0'],
    [['127.0.0.1:0', '/ip6/::/tcp/7400'], '[::]:7400'],
  ])('refuses %j, and creates no identity file', async (listen, address) => {
    const identityFile = `${fileWith('')}.identity`
    await expect(create({ listen, identityFile, allowAnyone: false })).rejects.toMatchObject(refusal(address))
    expect(existsSync(identityFile)).toBe(false)
  })

  test('says what to set', async () => {
    await expect(create({ listen: '0.0.0.0:0' })).rejects.toThrow(
      /option secret.*option allow\b.*allowAnyone.*ROLLCALL_ALLOW_ANYONE.*--allow-anyone/,
    )
  })

  test('takes no text for allowAnyone', async () => {
    await expect(create({ allowAnyone: 'false' as never })).rejects.toThrow(
      'allowAnyone must be true or false',
    )
  })
})

test.each([{ secret: SECRET }, { allow: [] }, { allowAnyone: true }])('%j is enough', async (options) => {
  await using tracker = await createTracker({ cluster: CLUSTER, listen: '0.0.0.0:0', ...options })
  expect(await tracker.whenReady()).toBe(true)
})

test('a name counts as the address that it resolves to', async () => {
  resolveNamesTo('127.0.0.1')
  await using tracker = await createTracker({ cluster: CLUSTER, listen: 'web-1.test:0' })
  expect(tracker.addresses).toEqual([expect.stringContaining('/127.0.0.1/')])
  resolveNamesTo('10.0.0.7')
  await expect(createTracker({ listen: 'web-1.test:7400' })).rejects.toMatchObject(refusal('10.0.0.7:7400'))
})

test('reload cannot remove the last guard', async () => {
  const options = { cluster: CLUSTER, listen: '0.0.0.0:0' }
  await using withSecret = await createRegistry({ ...options, name: 'secret', secret: SECRET })
  for (const secret of [undefined, null, '', []])
    expect(() => withSecret.reload({ secret } as never)).toThrow('option secret')
  await using withList = await createRegistry({ ...options, name: 'list', allow: [] })
  expect(() => withList.reload({ allow: null } as never)).toThrow('option allow')
  withList.reload({ allow: undefined } as never)
  const { views } = await withList.examine()
  expect(views[0]!.options.allow).not.toBeNull()
})
