import { expect, test } from 'vitest'
import { printExamination } from '../../../../src/console/output/examination.ts'
import { cluster, simulate } from '../../../../src/testing/index.ts'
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

test('a view has the worst 100 rows, and one without any is called unknown', () =>
  simulate({ seed: 1 }, async (net) => {
    const [node] = await cluster(1, { net })
    for (let at = 0; at < 103; at++) {
      node.registry.register({ name: `S${at}`, version: '1.0.0' })
      node.registry.acquire(`S${at}`).report(at === 102 ? 'error' : 'ok')
    }
    const examination = await examine(node)
    const { calls, ...earlier } = examination.views[0]!
    expect([calls.length, earlier.omittedCalls, calls[0].service]).toEqual([100, 3, 'S102'])
    expect(printExamination({ ...examination, views: [earlier] })).toContain('calls of 1 of them are unknown')
  }))
