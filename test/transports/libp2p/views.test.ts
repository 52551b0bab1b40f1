import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/index.ts'
import { protocolOf } from '../../../src/transports/libp2p/protocols.ts'
import { libp2pTransport } from '../../../src/transports/libp2p/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { waitFor } from '../../support/wait-for.ts'
import { createDefault, createBorrowed, type TestTransport } from './harness.ts'

async function start(name: string, { transport }: TestTransport) {
  const registry = await createRegistry({ name, transport })
  onTestFinished(() => registry.close())
  return registry
}

test.each([
  ['default', createDefault],
  ['borrowed', createBorrowed],
])('on the %s node, a node without the view protocol is listed with that reason', async (_, create) => {
  const asking = await start('new', await create())
  const made = await createDefault({ join: asking.addresses })
  const old = await start('old', made)
  await made.node.unhandle(protocolOf(CLUSTER, 'view'))
  await waitFor(async () => {
    const { unanswered, findings } = await asking.examine({ timeoutMs: 1_000 })
    expect(unanswered).toMatchObject([{ id: old.tracker.id, name: 'old', reason: 'unsupported' }])
    expect(findings).toContainEqual(expect.objectContaining({ code: 'no-answer', severity: 'info' }))
  })
})

test('equal secrets and lists have equal fingerprints, of 16 bits for a secret', async () => {
  const [one, other] = ['the first long secret', 'the second long secret']
  const [a, b] = [await libp2pTransport({ secret: [one, other] }), await libp2pTransport({ secret: other })]
  for (const transport of [a, b]) onTestFinished(() => transport.stop())
  a.reload({ allow: [b.id] })
  b.reload({ allow: [b.id, a.id] })
  const { secrets, allow } = a.accessFingerprints!()!
  expect(secrets.join()).toMatch(/^(\w{4}),(?!\1)\w{4}$/)
  expect(b.accessFingerprints!()).toEqual({ secrets: [secrets[1]], allow: allow ?? 'a hash' })
})
