import { expect, test } from 'vitest'
import { StaleInstances } from '../../src/page/data/stale-instances.ts'
import type { Explanation } from '../../src/registry/api/lookups.ts'
import { instance } from './sample-data.ts'

const explanation = (id: string, reason: Explanation['reason']): Explanation => ({
  instance: instance({ id }),
  node: 'n1',
  returned: reason === 'stale',
  reason,
  text: '',
})

test('asks for a service again as long as it has stale instances', async () => {
  const requests: string[] = []
  let response = [explanation('a', 'stale'), explanation('b', 'state')]
  const staleInstances = new StaleInstances((name) => {
    requests.push(name)
    return Promise.resolve(response)
  })
  expect(await staleInstances.read()).toEqual([])
  staleInstances.add('Mail')
  staleInstances.add('Mail')
  expect((await staleInstances.read()).map(({ id }) => id)).toEqual(['a'])
  expect((await staleInstances.read()).map(({ id }) => id)).toEqual(['a'])
  response = [explanation('a', 'returned')]
  expect(await staleInstances.read()).toEqual([])
  expect(await staleInstances.read()).toEqual([])
  expect(requests).toEqual(['Mail', 'Mail', 'Mail'])
})

test('remembers a service when the request fails, and when an event arrives during the request', async () => {
  const responses = [
    () => Promise.reject(new Error('gone')),
    () => {
      staleInstances.add('Mail')
      return Promise.resolve([])
    },
    () => Promise.resolve([explanation('a', 'stale')]),
  ]
  const staleInstances = new StaleInstances(() => responses.shift()!())
  staleInstances.add('Mail')
  await expect(staleInstances.read()).rejects.toThrow('gone')
  expect(await staleInstances.read()).toEqual([])
  expect((await staleInstances.read()).map(({ id }) => id)).toEqual(['a'])
})

test('asks for at most a hundred services', async () => {
  let requests = 0
  const staleInstances = new StaleInstances(() => {
    requests++
    return Promise.resolve([])
  })
  for (let n = 0; n < 1_000; n++) staleInstances.add(`name ${n}`)
  await staleInstances.read()
  expect(requests).toBe(100)
})
