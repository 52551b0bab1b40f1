import { spawnSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { runProgram } from '../../base/sockets/program.ts'
import { hasIPv6 } from '../../support/loopback.ts'
import { mustSkip } from '../../support/programs.ts'

const [PRIVATE, PUBLIC] = ['10.9.0.5', '198.51.100.5']
const SETUP = `ip link set lo up; ip link add private type veth peer name public
  ip addr add ${PRIVATE}/24 dev private; ip addr add ${PUBLIC}/24 dev public
  ip link set private up; ip link set public up`
const inNamespace = (more = ''): string[] => [
  'unshare',
  '-rn',
  'sh',
  '-ec',
  `${SETUP}\n${more}\nexec "$@"`,
  'sh',
]

const [command, ...args] = inNamespace()
const why =
  spawnSync(command, [...args, 'true']).status === 0 ? undefined : 'it needs ip and network namespaces'

/** Runs a program on a host with a private and a public interface, until it ends by itself. Returns what `body` returns. */
async function onHost(node: object, body: string, setup = ''): Promise<unknown> {
  const { end, lines } = await runProgram(
    `import { once } from 'node:events'
    import { connect, createServer } from 'node:net'
    import { createRegistry } from 'rollcall'
    import { serve } from 'rollcall/service'
    const registry = await createRegistry({ secret: 'a secret of this test', logger: false, ...${JSON.stringify(node)} })
    const offer = (options, handler = (_, response) => response.end('paid')) =>
      serve(registry, { name: 'Billing', version: '1.0.0' }, handler, options)
    const ask = (host, port, path = '/') =>
      fetch('http://' + host + ':' + port + path).then((got) => got.status, (error) => error.cause.code)
    console.log(JSON.stringify(await (async () => { ${body} })()))
    await registry.close()`,
    inNamespace(setup),
  )
  expect(end).toBe(0)
  return JSON.parse(lines.join(''))
}

const listen = `${PRIVATE}:7400`
const REFUSED = 'ECONNREFUSED'

describe.skipIf(mustSkip('serve on a private interface is skipped', why))(
  'on a host with two interfaces',
  () => {
    test.each([
      [{ listen }, {}, [200, REFUSED, 200]],
      [{ listen }, { port: 3000 }, [200, REFUSED, 200]],
      [{ listen, advertise: listen }, {}, [200, REFUSED, 200]],
      [{ listen, advertise: '203.0.113.9:7400' }, {}, [200, REFUSED, 200]],
      [{ listen: ['127.0.0.1:7400', listen] }, {}, [200, REFUSED, 200]],
      [{ listen: ['localhost:7400', listen, `${PRIVATE}:7401`] }, { port: 3000 }, [200, REFUSED, 200]],
      [{ listen, advertise: `${PUBLIC}:7400` }, {}, [200, 200, 200]],
      [{ listen: '127.0.0.1:7400', advertise: listen }, {}, [200, REFUSED, 200]],
      [{ listen: '127.0.0.1:7400', advertise: '203.0.113.9:7400' }, {}, [REFUSED, REFUSED, 200]],
      [{ listen: [listen, `${PUBLIC}:7400`] }, {}, [200, 200, 200]],
      [{ listen: '0.0.0.0:7400' }, {}, [200, 200, 200]],
      [{ listen }, { host: '0.0.0.0' }, [200, 200, 200]],
      [{ listen }, { host: PRIVATE }, [200, REFUSED, REFUSED]],
    ])(
      '%j and %j give %j at the private and the public address, and on loopback',
      async (node, options, ends) => {
        const body = `
      const { port } = (await offer(${JSON.stringify(options)})).server.address()
      return Promise.all(['${PRIVATE}', '${PUBLIC}', '127.0.0.1'].map((host) => ask(host, port, '/readyz')))`
        expect(await onHost(node, body)).toEqual(ends)
      },
    )

    test('with two addresses in listen, the server accepts at both, and not at a third', async () => {
      const body = `await offer({ port: 3000 })
      return Promise.all(['${PRIVATE}', '10.8.0.5', '${PUBLIC}'].map((host) => ask(host, 3000)))`
      const setup = 'ip addr add 10.8.0.5/24 dev private'
      expect(await onHost({ listen: [listen, '10.8.0.5:7400'] }, body, setup)).toEqual([200, 200, REFUSED])
    })

    test.runIf(hasIPv6)('an IPv6 address in a long spelling is bound once', async () => {
      const body = `await offer({ port: 3000 }); return [await ask('[fd00::5]', 3000), await ask('${PUBLIC}', 3000)]`
      const setup = 'ip addr add fd00::5/64 dev private nodad'
      expect(await onHost({ listen: [listen, '[FD00:0::5]:7400'] }, body, setup)).toEqual([200, REFUSED])
    })

    test('the instance has the advertised address', async () => {
      const body = 'return (await offer({ port: 3000 })).instance.address'
      expect(await onHost({ listen, advertise: '203.0.113.9:7400' }, body)).toBe('203.0.113.9:3000')
    })

    test('of two addresses in listen, the instance has the one in the network of the other nodes', async () => {
      const body = `
      const join = '${PRIVATE}:7400'
      const other = await createRegistry({ secret: 'a secret of this test', logger: false, listen: '10.9.0.6:7400', join })
      await offer({ port: 3000 })
      await other.waitFor('Billing', undefined, { timeoutMs: 20_000 })
      const { address } = (await offer({ port: 3001 })).instance
      await other.close()
      return address`
      const setup = 'ip addr add 10.9.0.6/24 dev private'
      expect(await onHost({ listen: [`${PUBLIC}:7400`, listen] }, body, setup)).toBe(`${PRIVATE}:3001`)
    })

    test.runIf(hasIPv6).each([
      ['', 200],
      ['ip addr del ::1/128 dev lo', expect.stringMatching(/^E/)],
    ])('after "%s", ::1 gives %o', async (setup, end) => {
      const body = `await offer({ port: 3000 }); return [await ask('[::1]', 3000), await ask('127.0.0.1', 3000)]`
      expect(await onHost({ listen }, body, setup)).toEqual([end, 200])
    })

    test('registration.server sees all requests and upgrades, and closes all addresses', async () => {
      const body = `
      const { server, instance } = await offer({ port: 3000 })
      const seen = [instance.address]
      server.on('request', ({ socket }) => seen.push(socket.remoteAddress))
      server.on('upgrade', (_, socket) => socket.destroy(void seen.push('upgrade')))
      const hosts = ['${PRIVATE}', '127.0.0.1']
      for (const host of hosts) {
        await ask(host, 3000)
        await once(new WebSocket('ws://' + host + ':3000'), 'error')
      }
      await new Promise((resolve) => server.close(resolve))
      for (const host of hosts) seen.push(await once(connect(3000, host), 'connect').catch(({ code }) => code))
      return seen`
      expect(await onHost({ listen }, body)).toEqual([
        `${PRIVATE}:3000`,
        ...[PRIVATE, 'upgrade', '127.0.0.1', 'upgrade'],
        ...[REFUSED, REFUSED],
      ])
    })

    test('maxConnections counts the connections at all addresses', async () => {
      const body = `
      const { server } = await offer({ port: 3000 })
      server.maxConnections = 2
      const sockets = []
      for (const host of ['127.0.1.1', '${PRIVATE}']) {
        sockets.push(connect(3000, host))
        await once(server, 'connection')
      }
      const dropped = []
      for (const host of ['127.0.0.1', '${PRIVATE}']) {
        connect(3000, host).resume()
        dropped.push((await once(server, 'drop'))[0].localAddress)
      }
      const count = await new Promise((resolve) => server.getConnections((_, open) => resolve(open)))
      for (const socket of sockets) socket.destroy()
      return [count, ...dropped]`
      expect(await onHost({ listen }, body)).toEqual([2, '127.0.0.1', PRIVATE])
    })

    test('a stop waits for a request on loopback', async () => {
      const body = `
      const { server } = await offer({ port: 3000 }, () => undefined)
      const asking = ask('127.0.0.1', 3000)
      const [, response] = await once(server, 'request')
      const order = []
      const stopped = registry.shutdown({ settleMs: 0, graceMs: 60_000, after: () => order.push('after') })
      while (server.listening) await new Promise((resolve) => setTimeout(resolve, 10))
      setTimeout(() => response.end(void order.push('answer')), 500)
      await stopped
      return [...order, await asking]`
      expect(await onHost({ listen }, body)).toEqual(['answer', 'after', 200])
    })

    test.each([PRIVATE, '127.0.0.1'])(
      'a port that is in use at %s is refused, and left free',
      async (host) => {
        const body = `
      const other = createServer().listen(3000, '${host}')
      await once(other, 'listening')
      const code = await offer({ port: 3000 }).catch(({ code }) => code)
      other.close()
      return [code, (await offer({ port: 3000 })).ready]`
        expect(await onHost({ listen }, body)).toEqual(['ROLLCALL_START_FAILED', true])
      },
    )

    test('a free port is free at all addresses', async () => {
      // Linux offers the odd one of these ports first, until something holds it at that address.
      const setup = 'echo 40000 40001 > /proc/sys/net/ipv4/ip_local_port_range'
      const body = `
      await once(createServer().listen(40001, '${PRIVATE}').unref(), 'listening')
      return (await offer()).instance.address`
      expect(await onHost({ listen }, body, setup)).toBe(`${PRIVATE}:40000`)
    })
  },
)
