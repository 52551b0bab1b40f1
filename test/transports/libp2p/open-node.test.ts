import dns from 'node:dns/promises'
import { existsSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry, createTracker } from '../../../src/index.ts'
import { fromLibp2p, libp2pTransport, swarmKey } from '../../../src/transports/libp2p/index.ts'
import { fileWith } from '../../node/settings/files.ts'
import { createLibp2p, gossipsub, identify, noise, preSharedKey, tcp, yamux } from '../../processes/libp2p.ts'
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

  test.each([
    ['10.0.0.7:7400', '/ip4/10.0.0.7/tcp/7400'],
    [['127.0.0.1:7400', '[fd00::7]:7400'], '/ip6/fd00::7/tcp/7400'],
    ['web-1.test:7400', '/dns/web-1.test/tcp/7400'],
  ])('refuses to advertise %j from loopback', async (advertise, address) => {
    await expect(create({ advertise })).rejects.toMatchObject({
      code: 'ROLLCALL_INVALID_OPTION',
      message: expect.stringContaining(`would advertise ${address} without a secret`) as string,
    })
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

test.each([
  { advertise: '10.0.0.7:7400', secret: SECRET },
  { advertise: '10.0.0.7:7400', allow: [] },
  { advertise: '10.0.0.7:7400', allowAnyone: true },
  { advertise: ['localhost:7400', '[::1]:7400', '127.0.0.2:7400'] },
])('a node starts with %j', async (options) => {
  await using tracker = await createTracker({ cluster: CLUSTER, ...options })
  expect(tracker.addresses).toHaveLength([options.advertise].flat().length)
})

describe('fromLibp2p', () => {
  const [LOOPBACK, OUTER] = ['/ip4/127.0.0.1/tcp/0', '/ip4/10.0.0.7/tcp/7400']
  /** The node never starts, so it opens no port. */
  const createNode = (addresses: object, hasProtector = false) =>
    createLibp2p({
      start: false,
      addresses,
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      ...(hasProtector && { connectionProtector: preSharedKey({ psk: swarmKey(SECRET) }) }),
      services: { identify: identify(), pubsub: gossipsub() },
    })

  test.each([
    [{ listen: [LOOPBACK, '/ip4/0.0.0.0/tcp/0'] }, {}, '/ip4/0.0.0.0/tcp/0'],
    [{ listen: ['/ip6/::/tcp/0/ws'] }, {}, '/ip6/::/tcp/0/ws'],
    [{ listen: [`${LOOPBACK}/p2p-circuit`] }, {}, `${LOOPBACK}/p2p-circuit`],
    [{ listen: [LOOPBACK], announce: [OUTER] }, {}, OUTER],
    [{ listen: [LOOPBACK], appendAnnounce: [OUTER] }, {}, OUTER],
    [{ listen: [LOOPBACK] }, { advertise: OUTER }, OUTER],
  ])('a node with %j and %j needs a protector or allowAnyone', async (addresses, options, address) => {
    const node = await createNode(addresses)
    const refused = fromLibp2p(node, options)
    await expect(refused).rejects.toMatchObject({ code: 'ROLLCALL_INVALID_OPTION' })
    await expect(refused).rejects.toThrow(`reachable at ${address} without a secret`)
    await expect(refused).rejects.toThrow(/connectionProtector.*allowAnyone/)
    await expect(fromLibp2p(node, { ...options, allowAnyone: true })).resolves.toBeDefined()
    await expect(fromLibp2p(await createNode(addresses, true), options)).resolves.toBeDefined()
  })

  test.each([[[]], [[LOOPBACK, '/ip6/::1/tcp/0', '/unix/node.sock', '/memory/a']]])(
    'a node that listens at %j needs neither',
    async (listen) => {
      await expect(fromLibp2p(await createNode({ listen }))).resolves.toBeDefined()
    },
  )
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
