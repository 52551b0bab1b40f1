import dns from 'node:dns/promises'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { connect, createServer, type AddressInfo } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createRegistry } from '../../../../src/index.ts'
import { fromLibp2p } from '../../../../src/transports/libp2p/index.ts'
import { serveHttp } from '../../../../src/http/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'
import { freePort } from '../../../support/free-port.ts'
import { portOf, startRegistry, untilOneCluster } from '../dialling/started-registries.ts'
import { createUserNode, until } from '../harness.ts'

const OTHER_NAME = { cluster: `${CLUSTER}-other` }
const MISTAKES = [
  ['cluster name', OTHER_NAME],
  ['secret', { secret: 'the secret of last year' }],
] as const

/** Starts nodes whose seed lists all of them, as a headless service of Kubernetes does. */
function headlessService(base = {}) {
  const addresses: string[] = []
  async function start(options = {}) {
    const warnings: string[] = []
    const all = { join: () => [...addresses], requireSeedMajority: true, ...base, ...options }
    const listen = `127.0.0.1:${await freePort()}`
    addresses.push(listen)
    const node = await startRegistry({ listen, ...all }, warnings)
    const pod = { node, warnings, isReady: false }
    void node.whenReady().then((isReady) => (pod.isReady = isReady))
    return pod
  }
  async function startReady(count: number) {
    const pods = []
    while (pods.length < count) {
      pods.push(await start())
      await pods.at(-1)!.node.whenReady()
    }
    return pods
  }
  return { addresses, start, startReady }
}

const untilOutvoted = (pods: readonly { warnings: string[] }[]) =>
  until('they say that too few accept them', () =>
    pods.every(({ warnings }) =>
      warnings.some((line) => line.includes('too few nodes at its seeds accept it')),
    ),
  )

test.each(MISTAKES)(
  'two nodes with the same wrong %s are not ready until more nodes accept them than refuse them',
  async (_, mistake) => {
    const { start, startReady } = headlessService({ secret: 'the secret of this year' })
    const good = await startReady(2)
    const wrong = [await start(mistake), await start(mistake)]
    await untilOneCluster(wrong.map(({ node }) => node))
    await untilOutvoted(wrong)
    expect(wrong.map(({ isReady }) => isReady)).toEqual([false, false])
    const { url } = await serveHttp(wrong[0]!.node, { port: 0 })
    const readiness = async () => (await fetch(`${url}/readyz`)).json()
    expect(await readiness()).toEqual({ status: 'unready', why: 'joining' })

    await good[0]!.node.close()
    const late = await start(mistake)
    await until('two that accept outweigh one that refuses', () =>
      [...wrong, late].every((pod) => pod.isReady),
    )
    expect(await readiness()).toEqual({ status: 'ready' })
    expect(await good[1]!.node.whenReady()).toBe(true)
  },
)

test('a good node becomes ready beside a wrong one, and beside addresses that do not answer', async () => {
  const { addresses, start, startReady } = headlessService()
  await startReady(2)
  await start(OTHER_NAME)
  for (let count = 0; count < 5; count++) addresses.push(`127.0.0.1:${await freePort()}`)
  expect(await (await start()).node.whenReady()).toBe(true)
})

test('a node does not count itself', async () => {
  const { start, startReady } = headlessService()
  await startReady(1)
  const wrong = [await start(OTHER_NAME), await start(OTHER_NAME)]
  await untilOutvoted(wrong)
  expect(wrong[1]!.warnings.join()).toContain('(accepted by 1, refused by 1)')
})

describe.each(MISTAKES)('by default, with a wrong %s', (_, mistake) => {
  const defaults = { secret: 'the secret of this year', requireSeedMajority: undefined }

  test('two nodes that two refuse are not ready, until the count is a tie', async () => {
    const { start, startReady } = headlessService(defaults)
    const good = await startReady(2)
    const wrong = [await start(mistake), await start(mistake)]
    await untilOutvoted(wrong)
    expect(wrong.map(({ isReady }) => isReady)).toEqual([false, false])
    expect(wrong[0]!.node.internals.whyNotJoined).toContain('too few nodes at its seeds')
    await good[0]!.node.close()
    await until('a tie passes', () => wrong.every(({ isReady }) => isReady))
  })

  test('nodes that were ready stay ready when more come to refuse them', async () => {
    const { start, startReady } = headlessService(defaults)
    const good = await startReady(2)
    await untilOutvoted([await start(mistake), await start(mistake)])
    const third = await start(mistake)
    expect(await third.node.whenReady()).toBe(true)
    expect(good.map(({ node }) => node.internals.unreadyReason)).toEqual([undefined, undefined])
  })
})

test('in the middle of a rotation of the secret, a new node is ready and warns of nothing', async () => {
  const [old, next] = ['the secret of last year', 'the secret of this year']
  const { start, startReady } = headlessService({ secret: [old, next] })
  await startReady(2)
  const { node, warnings } = await start({ secret: [next, old], requireSeedMajority: false })
  expect([await node.whenReady(), warnings]).toEqual([true, []])
})

test('by default, a node does not wait for the dials of silent seeds', async () => {
  const seed = await startRegistry({})
  await startRegistry({ join: seed.addresses }).then((node) => node.whenReady())
  const silent = await Promise.all(
    [1, 2].map(async () => {
      const server = createServer((socket) => socket.on('error', () => undefined).resume())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => void server.close())
      return `127.0.0.1:${(server.address() as AddressInfo).port}`
    }),
  )
  const node = await startRegistry({ join: [...seed.addresses, ...silent], dialTimeoutMs: 600_000 })
  expect(await node.whenReady()).toBe(true)
  expect(node.diagnostics().seeds.map(({ lastFailure }) => lastFailure)).toEqual([null, null, null])
})

describe('a lookup of the seeds that fails does not count as the absence of refusals', () => {
  test.each([
    ['a function', (lookup: () => string[]) => lookup],
    [
      'a name',
      (lookup: () => string[], port: number) => {
        const spy = vi.spyOn(dns, 'lookup').mockImplementation(async () => {
          await setImmediate()
          return lookup().map(() => ({ address: '127.0.0.1', family: 4 })) as never
        })
        syncBuiltinESMExports()
        onTestFinished(() => {
          spy.mockRestore()
          syncBuiltinESMExports()
        })
        return `pods.test:${port}`
      },
    ],
  ])('with %s, at the start and later', async (_, joinBy) => {
    const good = await startRegistry({})
    let [isFailing, lookups] = [true, 0]
    const lookup = () => {
      lookups++
      if (isFailing) throw new Error('EAI_AGAIN')
      return [`127.0.0.1:${portOf(good)}`]
    }
    const warnings: string[] = []
    const options = { ...OTHER_NAME, join: joinBy(lookup, portOf(good)), requireSeedMajority: true }
    const node = await startRegistry(options, warnings)
    await untilOneCluster([node, await startRegistry({ ...OTHER_NAME, join: node.addresses })])
    // Lookups are at least 100 ms apart, and a vote without refusals would end after two counts.
    const failFor = async (count: number) => {
      isFailing = true
      const end = lookups + count
      await until('the lookups have failed', () => lookups >= end, 30_000)
      expect(node.internals.unreadyReason).toBe('joining')
      isFailing = false
    }
    await failFor(5)
    await untilOutvoted([{ warnings }])
    await failFor(35)
  })
})

test('one seed that cannot be looked up does not keep a node unready', async () => {
  const seed = await startRegistry({})
  const join = [...seed.addresses, () => Promise.reject(new Error('ENOTFOUND'))]
  expect(await (await startRegistry({ join, requireSeedMajority: true })).whenReady()).toBe(true)
})

test('the option holds for a libp2p node that the caller built', async () => {
  const { addresses, start, startReady } = headlessService()
  await startReady(1)
  const other = await start({ ...OTHER_NAME, requireSeedMajority: false })
  const options = { ...OTHER_NAME, join: [...addresses], requireSeedMajority: true }
  const warnings: string[] = []
  const node = await startRegistry({ transport: await fromLibp2p(await createUserNode(), options) }, warnings)
  const result = node.whenReady()
  await untilOneCluster([node, other.node])
  await untilOutvoted([{ warnings }])
  await node.close()
  expect(await result).toBe(false)
})

test('the option must be true or false', async () => {
  const result = createRegistry({ requireSeedMajority: 'false' as never })
  await expect(result).rejects.toThrow(/requireSeedMajority.*must be true or false/)
  await expect(result).rejects.toHaveProperty('code', 'ROLLCALL_INVALID_OPTION')
})

test.each(MISTAKES)(
  'by default, seeds that have refused a wrong %s count also if they answer late',
  async (_, mistake) => {
    const base = { secret: 'the secret of this year', dialTimeoutMs: 600_000 }
    let isLate = false
    const relays = await Promise.all(
      [1, 2].map(async () => {
        const port = portOf(await startRegistry(base))
        const relay = createServer((socket) => {
          socket.on('error', () => undefined)
          if (!isLate)
            socket.pipe(connect(port, '127.0.0.1').on('error', () => socket.destroy())).pipe(socket)
        })
        await once(relay.listen(0, '127.0.0.1'), 'listening')
        onTestFinished(() => void relay.close())
        return `127.0.0.1:${(relay.address() as AddressInfo).port}`
      }),
    )
    const [listen, warnings] = [`127.0.0.1:${await freePort()}`, new Array<string>()]
    const node = await startRegistry({ ...base, ...mistake, join: [...relays, listen] }, warnings)
    await until('both have refused', () =>
      relays.every((relay) => warnings.join().includes(relay.split(':')[1])),
    )
    await until('it has hung up', () =>
      node.diagnostics().seeds.every(({ lastFailure }) => lastFailure !== null),
    )
    isLate = true
    await startRegistry({ ...base, ...mistake, listen, join: node.addresses })
    const outvoted = untilOutvoted([{ warnings }]).then(() => 'outvoted')
    expect(await Promise.race([node.whenReady(), outvoted])).toBe('outvoted')
  },
)
