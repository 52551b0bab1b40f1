import { expect, test } from 'vitest'
import { runProgram } from '../base/sockets/program.ts'

/** The owner has 40 MB of entries, which share one string. It prints what a peer with the default limits makes of them. */
const PROGRAM = `
  import { Monitor } from 'rollcall'
  import { cluster, simulate } from 'rollcall/testing'
  await simulate({ seed: 1, record: [] }, async (net) => {
    const [peer, owner] = await cluster(2, { net, each: (at) => (at === 1 ? { maxReplicaBytes: 2 ** 29 } : {}) })
    const [users, text] = [new Monitor(), 'x'.repeat(16_000)]
    peer.tracker.once('rejected', ({ message }) => console.log(message))
    for (let user = 0; user < 2_500; user++) owner.tracker.track(users, 'room', String(user), text)
    owner.registry.register({ name: 'Chat', version: '1.0.0' })
    await net.until('the service arrives', 10_000, () => peer.registry.lookup('Chat').ok)
    console.log(peer.tracker.count('room'), 'users')
    users.close()
  })`

test('a small heap lowers the default of maxReplicaBytes, but not a given value', async () => {
  expect(await runProgram(PROGRAM, ['env', 'NODE_OPTIONS=--max-old-space-size=256'])).toEqual({
    end: 0,
    lines: [expect.stringContaining('whose default follows --max-old-space-size'), '0 users'],
  })
})
