import { cp, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { LIBRARY_VERSION } from '../../../src/base/version.ts'
import { madeOnce, projectWithPackage } from '../../support/bundled.ts'
import { resultOf } from './program.ts'

/** The start of a program that has the package as `one`, and a copy with this version as `two`. */
async function twoCopies(version = LIBRARY_VERSION) {
  const folder = await madeOnce(`copy-${version}`, async (copy) => {
    await cp(join(await projectWithPackage(), 'node_modules/rollcall'), copy, { recursive: true })
    for (const name of await readdir(copy, { recursive: true })) {
      if (!name.endsWith('.js')) continue
      const text = await readFile(join(copy, name), 'utf8')
      await writeFile(join(copy, name), text.replaceAll(`"${LIBRARY_VERSION}"`, `"${version}"`))
    }
  })
  return `
    import * as one from 'rollcall'
    const load = (path) => import('${pathToFileURL(folder).href}/dist/' + path + 'index.js')
    const two = { ...(await load('')), ...(await load('presence/')), ...(await load('fetch/')) }
    const registry = await one.createRegistry({ name: 'web' })
    const web = two.defineService({ name: 'Web', version: '1.0.0' })
    const thrown = async (work) => { try { await work() } catch (error) { return error } }`
}

test('the pubsubs of two copies share one node', async () => {
  const result = await resultOf(`${await twoCopies()}
    const other = await one.createRegistry({ join: registry.addresses })
    const [first, second] = [await import('rollcall/pubsub'), await load('pubsub/')]
    const all = [first.createPubSub(registry, { publishOnly: true }), second.createPubSub(registry), second.createPubSub(other)]
    const [seen, until] = [[], new two.Monitor()]
    for (const pubsub of all.slice(1)) pubsub.subscribe('room', ({ payload }) => seen.push(payload), { until })
    await Promise.all(all.map((pubsub) => pubsub.whenReady()))
    for (const [number, pubsub] of [...all, all[0]].entries()) {
      if (number === 3) until.close()
      pubsub.publish('room', number)
      await pubsub.flush()
    }
    await other.close()
    console.log(JSON.stringify(seen))`)
  expect(result).toEqual([0, 0, 1, 1, 2, 2])
})

test('objects and errors of a second copy work', async () => {
  const result = await resultOf(`${await twoCopies()}
    const monitor = new two.Monitor()
    const follower = one.Monitor.of(monitor)
    const presence = two.createPresence(registry)
    registry.register(web, { monitor })
    presence.track(follower, 'room', 'ada')
    const state = () => [registry.lookup(web).ok, Object.keys(presence.list('room'))]
    const before = state()
    monitor.close()
    const invalid = await thrown(() => two.createFetch(registry)(web, '/', { requirement: 'nonsense' }))
    const missing = await thrown(() => two.createFetch(registry)(web, '/'))
    const { CallError } = await import('rollcall/fetch')
    const errors = [invalid, missing].map((error) => [error.code, error instanceof two.RollcallError, error instanceof CallError])
    console.log(JSON.stringify({ isCopy: one.Monitor !== two.Monitor, before, after: state(), errors }))`)
  expect(result).toEqual({
    isCopy: true,
    before: [true, ['ada']],
    after: [false, []],
    errors: [
      ['ROLLCALL_INVALID_REQUIREMENT', true, false],
      ['ROLLCALL_CALL_NOSERVICE', true, true],
    ],
  })
})

test('an object of another version gets an error with the cause and the cure', async () => {
  const result = await resultOf(`${await twoCopies('9.9.9')}
    const errors = await Promise.all([
      () => two.createPresence(registry),
      () => registry.register(web, { monitor: new two.Monitor() }),
      () => one.Monitor.of(new two.Monitor()),
      () => two.createFetch(registry),
    ].map(thrown))
    console.log(JSON.stringify(errors.map(({ message }) => message)))`)
  expect(result).toEqual(Array(4).fill(expect.stringMatching(/another copy of rollcall.*npm ls rollcall/)))
})

test('a definition of another version works like a plain object', async () => {
  const result = await resultOf(`${await twoCopies('9.9.9')}
    registry.register(web)
    console.log(JSON.stringify(registry.lookup(web).service.name === web.name))`)
  expect(result).toBe(true)
})

test('open nodes with one name and one cluster cause one warning, also across copies', async () => {
  const result = await resultOf(`${await twoCopies()}
    const log = []
    process.emitWarning = (_, { code }) => log.push(code)
    await registry.close()
    await one.createRegistry({ name: 'web' })
    await one.createRegistry({ name: 'web', cluster: 'other' })
    await one.createRegistry({ name: 'mail' })
    log.push('reloads')
    for (let count = 0; count < 3; count++) await two.createRegistry({ name: 'web' }).then(() => log.push(count))
    console.log(JSON.stringify(log))`)
  expect(result).toEqual(['reloads', 'ROLLCALL_NODES_PILE_UP', 0, 1, 2])
})
