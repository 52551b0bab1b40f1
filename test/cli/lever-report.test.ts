import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { reportObedience, reportOtherLevers } from '../../src/cli/lever-report.ts'
import { Printer } from '../../src/cli/printer.ts'
import { cluster, SimulatedNetwork } from '../../src/testing/index.ts'

async function run(examine: (args: object, signal: AbortSignal) => unknown, isJson = false) {
  const errors = new PassThrough()
  async function* call(command: string, args: object, signal: AbortSignal) {
    expect(command).toBe('doctor')
    const examination = await examine(args, signal)
    if (examination !== undefined) yield examination
  }
  const exit = await reportObedience(call, new Printer({ output: new PassThrough(), errors }, isJson))
  return { exit, text: String(errors.read() ?? '').trim() }
}

const reportOf = async (...args: Parameters<typeof run>): Promise<string> => (await run(...args)).text

test('the report names a hung node within 2 s, and does not count a killed one', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const nodes = await cluster(5, { net })
  const [admin, ignoring, hung, killed] = nodes
  for (const node of nodes) if (node !== ignoring) node.registry.reload({ administrators: [admin.id] })
  killed.crash()
  await net.run(1_000)
  hung.stall(60_000)
  expect(await reportOf((args) => net.settle(admin.registry.examine(args), 2_000))).toBe(
    `rollcall: 2 of 4 nodes obey the lever. These ignore it, because their option administrators lacks ${admin.id}: ${ignoring.name}. These did not say whether they do: ${hung.name}`,
  )
})

const AUTHOR = { id: 'a', administrators: ['a'], options: { administrators: 'digest' } }
const beside =
  (...others: object[]) =>
  () => ({ views: [AUTHOR, ...others], unanswered: [] })
const unlisted = (id: string, administrators: string | null) => ({
  id,
  name: '',
  options: { administrators },
})

test('a node with a long list tells only whether that is the same, and a plain tracker does not count', async () => {
  const views = [unlisted('b', 'digest'), unlisted('c', null), unlisted('d', 'other'), unlisted('e', 'other')]
  expect(await reportOf(beside(...views, { id: 'f', administrators: null }))).toMatch(
    /2 of 5 nodes obey the lever\. These ignore it.*: c\. These did not say whether they do: d, e$/,
  )
})

test('a single node and --json get no report if all obey', async () => {
  const withLongerList = { ...unlisted('b', 'other'), administrators: ['b', 'a'] }
  expect(await reportOf(beside(withLongerList))).toBe('rollcall: 2 of 2 nodes obey the lever')
  expect(await reportOf(beside())).toBe('')
  expect(await reportOf(beside(AUTHOR), true)).toBe('')
  expect(await reportOf(beside(unlisted('b', null)), true)).toContain('1 of 2')
})

test.each([
  ['ignores the lever', 1, beside(unlisted('b', null))],
  ['obeys', 0, beside(unlisted('b', 'digest'))],
  ['does not answer', 0, () => ({ views: [AUTHOR], unanswered: [{ id: 'b', reason: 'timeout' }] })],
  ['cannot be asked', 0, () => undefined],
])('if a node %s, the exit code is %i', async (_, exit, examine) => {
  expect((await run(examine)).exit).toBe(exit)
})

test('the report ends if the administrator itself hangs', async () => {
  expect(await reportOf((_, signal) => once(signal, 'abort').then(() => undefined))).toBe(
    'rollcall: the lever is pulled, but it is not known which nodes obey it: no answer within 2000 ms',
  )
})

test('the list of an administrator that has restarted has the levers that other nodes still obey', async () => {
  using net = new SimulatedNetwork({ seed: 1 })
  const [admin] = await cluster(2, { net, administrators: ['a-1'], logger: false })
  const { id } = admin.registry.levers.pull({ kind: 'freeze', reason: 'an incident', forMs: 600_000 })
  await net.run(2_000)
  const list = async () => {
    const output = new PassThrough()
    async function* call(_: string, args: object) {
      yield await net.settle(admin.registry.examine(args))
    }
    await reportOtherLevers(call, new Printer({ output, errors: output }, false))
    return text(output.end())
  }
  expect(await list()).toBe('')
  await admin.restart()
  await net.run(10_000)
  expect(await list()).toMatch(new RegExp(`Other nodes say that they still obey[^]*${id}.*an incident`))
})
