import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { sendSnapshots } from '../../../src/http/streams/watch-stream.ts'
import { Turns } from '../../../src/http/turns.ts'

test('a large snapshot is encoded 250 instances in each turn of the event loop', async () => {
  let encoded = 0
  const instances = Array.from({ length: 601 }, () => ({ toJSON: () => ++encoded }))
  async function* watch() {
    yield await Promise.resolve({ epoch: 'e', revision: 1, instances })
  }
  const stream = { send: () => undefined, end: () => undefined }
  sendSnapshots(watch() as never, stream as never, new Turns(Infinity))
  const counts = new Set<number>()
  while (encoded < instances.length) {
    await setImmediate()
    if (encoded > 0) counts.add(encoded)
  }
  expect([...counts]).toEqual([250, 500, 601])
})
