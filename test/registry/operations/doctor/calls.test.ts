import { describe, expect, test } from 'vitest'
import type { ServicePick } from '../../../../src/index.ts'
import { cluster, simulate, type SimulatedNetwork } from '../../../../src/testing/index.ts'
import { keptLog } from '../../../support/kept-log.ts'
import { examine, expectOnly, summariesOf } from './examined.ts'

const options = { safeRollouts: true, logger: keptLog().logger }

test('any node names a version with a broken route and its caller, also without the old version, until it recovers', () =>
  simulate({ seed: 1 }, async (net) => {
    const [admin, caller, host] = await cluster(3, { net, ...options })
    const [old] = ['1.0.0', '1.0.1'].map((version) => host.registry.register({ name: 'Web', version }))
    await net.run(5_000)
    async function call(count: number, isBroken: boolean) {
      for (let done = 0; done < count; done++) {
        const pick = caller.registry.acquire('Web')
        pick.report(isBroken && done % 5 === 0 && pick.service!.version === '1.0.1' ? 'error' : 'ok')
        await net.run(50)
      }
    }
    await call(200, true)
    const finding = { summary: `Web 1.0.1 fails calls of ${caller.name}`, nodes: [host.id] }
    expect(expectOnly(await examine(admin), 'failing-version')).toMatchObject(finding)
    old.unregister()
    await call(400, true)
    expect(expectOnly(await examine(admin), 'failing-version').evidence[0]).toBe(
      `${caller.name}: 40 of its last 200 calls failed`,
    )
    await call(50, false)
    expect(summariesOf(await examine(admin))).toEqual([])
  }))

test('callers that each have few calls add up, for five minutes', () =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(5, { net, ...options })
    nodes[0].registry.register({ name: 'Web', version: '1.0.0' })
    await net.run(5_000)
    for (let round = 0; round < 4; round++) {
      expect(summariesOf(await examine(nodes[0]))).toEqual([])
      for (const { registry } of nodes) registry.acquire('Web').report('error')
    }
    expectOnly(await examine(nodes[0]), 'failing-version')
    await net.run(300_000)
    expect((await examine(nodes[0])).views.flatMap(({ calls }) => calls)).toEqual([])
  }))

test('a view has the worst 100 rows', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    for (let at = 0; at < 103; at++) {
      node.registry.register({ name: `S${at}`, version: '1.0.0' })
      node.registry.acquire(`S${at}`).report(at === 102 ? 'error' : 'ok')
    }
    const examination = await examine(node)
    const { calls, omittedCalls } = examination.views[0]!
    expect([calls.length, omittedCalls, calls[0].service]).toEqual([100, 3, 'S102'])
  }))

function giveUp(pick: ServicePick) {
  pick.note('overdue')
  pick.release()
}

describe.each([true, false])('with safeRollouts %s', (safeRollouts) => {
  /** The first host has the old version. */
  async function setUp(net: SimulatedNetwork, newHosts: number) {
    const { logger, warnings } = keptLog()
    const [caller, ...hosts] = await cluster(2 + newHosts, { net, safeRollouts, logger })
    const register = (at: number) =>
      hosts[at].registry.register({ name: 'Web', version: at === 0 ? '1.0.0' : '1.0.1' })
    /** Makes 20 calls a second. Those that `end` does not answer reach a time limit after a second. */
    async function call(
      seconds: number,
      end: (node: string) => 'ok' | 'error' | 'hang' | 'overdue',
      options = {},
    ) {
      for (let done = 0; done < 20 * seconds; done++) {
        const pick = caller.registry.acquire('Web', undefined, options)
        const how = end(pick.service!.node)
        if (how === 'ok' || how === 'error') pick.report(how)
        else if (how === 'hang') net.clock.setTimer(() => pick.report('error'), 1_000)
        else net.clock.setTimer(() => giveUp(pick), 1_000)
        await net.run(50)
      }
    }
    const codes = async () => (await examine(caller)).findings.map(({ code }) => code)
    const blames = () => warnings.filter((line) => line.includes('Stop the rollout'))
    return { caller, hosts, register, call, codes, blames }
  }

  test('a frozen process is not blamed on its version, also when it runs again', () =>
    simulate({ seed: 1 }, async (net) => {
      const { caller, hosts, register, call, codes, blames } = await setUp(net, 1)
      for (const at of hosts.keys()) register(at)
      await net.run(5_000)
      await call(5, () => 'ok')
      hosts[1].stall(25_000)
      await call(10, (node) => (node === hosts[1].id ? 'hang' : 'ok'))
      expect(caller.tracker.suspicionOf(hosts[1].id)).toBeDefined()
      expect(await codes()).toEqual(['no-answer'])
      await net.run(20_000)
      expect(await codes()).not.toContain('failing-version')
      expect(blames()).toEqual([])
    }))

  test('a broken version is still named when one of its hosts is frozen, but after that host', () =>
    simulate({ seed: 1 }, async (net) => {
      const { hosts, register, call, codes, blames } = await setUp(net, 2)
      for (const at of hosts.keys()) register(at)
      await net.run(5_000)
      const broken = (node: string) => (node === hosts[0].id ? 'ok' : 'error')
      await call(5, broken)
      hosts[1].stall(60_000)
      await call(10, broken)
      expect(await codes()).toEqual(['no-answer', 'failing-version'])
      expect(blames().map((line) => line.includes('safeRollouts'))).toEqual([!safeRollouts])
    }))

  test('the failures at a process that has crashed are taken back', () =>
    simulate({ seed: 1 }, async (net) => {
      const { caller, hosts, register, call } = await setUp(net, 2)
      for (const at of hosts.keys()) register(at)
      await net.run(5_000)
      await call(2, (node) => (node === hosts[1].id ? 'error' : 'ok'))
      const rowOfNew = async () =>
        (await examine(caller)).views[0]!.calls.find(({ version }) => version === '1.0.1')!
      const before = await rowOfNew()
      expect(before.failures).toBeGreaterThanOrEqual(5)
      hosts[1].crash()
      await net.run(5_000)
      expect(await rowOfNew()).toMatchObject({
        calls: before.calls - before.failures,
        failures: 0,
        failing: false,
      })
    }))

  test('a version with a broken route stays named when one of its hosts crashes', () =>
    simulate({ seed: 1 }, async (net) => {
      const { hosts, register, call, codes } = await setUp(net, 3)
      const old = Array.from({ length: 4 }, () => register(0))
      for (const at of [1, 2, 3]) register(at)
      await net.run(5_000)
      let count = 0
      const route = (node: string) => (node !== hosts[0].id && ++count % 4 === 0 ? 'error' : 'ok')
      await call(20, route, { versions: 'all' })
      for (const registration of old) registration.unregister()
      await call(10, route)
      hosts[1].crash()
      await net.run(5_000)
      expect(await codes()).toContain('failing-version')
    }))

  test('long polls that their caller renews make no failing version, also in a rollout', () =>
    simulate({ seed: 1 }, async (net) => {
      const { register, call, codes, blames } = await setUp(net, 1)
      for (const at of [0, 1]) {
        register(at)
        await net.run(5_000)
        await call(10, () => 'overdue')
        expect([await codes(), blames()]).toEqual([[], []])
      }
    }))

  test('a sole version that fails every call is named, although the last ones reach a time limit', () =>
    simulate({ seed: 1 }, async (net) => {
      const { register, call, codes } = await setUp(net, 1)
      register(1)
      await net.run(5_000)
      await call(2, () => 'error')
      await call(2, () => 'overdue')
      expect(await codes()).toEqual(['failing-version'])
    }))

  test('a release that hangs is named although the caller gives up first', () =>
    simulate({ seed: 1 }, async (net) => {
      const { hosts, register, call, codes, blames } = await setUp(net, 1)
      for (const at of [0, 1]) {
        register(at)
        await net.run(5_000)
        await call(10, (node) => (node === hosts[0].id ? 'ok' : 'overdue'))
      }
      expect([await codes(), blames().length]).toEqual([['failing-version'], 1])
    }))
})
