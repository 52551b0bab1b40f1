import { createRequire } from 'node:module'
import { expect, onTestFinished } from 'vitest'
import * as rollcall from '../../src/index.ts'
import * as pubsubs from '../../src/pubsub/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { testWithRelease } from './release.ts'

testWithRelease('neither version reads the hints of the other, so each gets all at once', async (project) => {
  const require = createRequire(`${project}/`)
  const oldNode = await (require('rollcall') as typeof rollcall).createTracker({ cluster: CLUSTER })
  onTestFinished(() => oldNode.close())
  const node = await rollcall.createTracker({ cluster: CLUSTER, join: oldNode.addresses })
  onTestFinished(() => node.close())
  const old = (require('rollcall/pubsub') as typeof pubsubs).createPubSub(oldNode)
  const present = pubsubs.createPubSub(node, { subscribedOnly: true })
  const seen: unknown[] = []
  for (const pubsub of [old, present])
    pubsub.on('gap', () => seen.push('gap')).subscribe('room', () => undefined)
  await Promise.all([old.whenReady(), present.whenReady()])

  present.subscribe('new', ({ payload }) => seen.push(payload))
  // It would take 5 s to give up a sender that owes an answer, and at least a turn to get one.
  const turn = new Promise((resolve) => setImmediate(resolve, 'turn'))
  expect(await Promise.race([present.flush().then(() => 'flushed'), turn])).toBe('flushed')
  old.publish('new', 'hello')
  for (const pubsub of [old, present]) pubsub.publish('unheard', 0)
  await Promise.all([old.flush(), present.flush()])
  expect(seen).toEqual(['hello'])
  for (const each of [oldNode, node]) expect(each.diagnostics().pubsub.received).toBe(3)
})
