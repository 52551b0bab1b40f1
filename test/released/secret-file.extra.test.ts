import { join } from 'node:path'
import { expect } from 'vitest'
import type { Ready } from '../cli/sidecar.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { COMMAND, start } from '../console/processes.ts'
import { fileWith } from '../node/settings/files.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { startNode } from './nodes.ts'
import { testWithRelease } from './release.ts'

const KEY = '9f86d081884c7d659a2feaa0c55ad015'
const COMMENT = '# rollcall cluster secret'

const commandOf = (project: string): string[] => [join(project, 'node_modules/rollcall/dist/cli/main.js')]

/** @param secret - the content of a file, or the value of the variable */
async function startAgent(
  command: readonly string[],
  secret: string | Buffer | { variable: string },
  seed?: Ready,
) {
  const isFile = typeof secret === 'string' || Buffer.isBuffer(secret)
  const flags = ['--json', '--http-port', '0', '--cluster', CLUSTER]
  if (isFile) flags.push('--secret-file', fileWith(secret))
  const env = isFile ? [] : [`--env-file=${fileWith(`ROLLCALL_SECRET=${secret.variable}\n`)}`]
  const joining = seed?.addresses.flatMap((address) => ['--join', address]) ?? []
  const run = start(process.execPath, [...env, ...command, 'agent', ...flags, ...joining])
  await expect.poll(run.out).toContain('\n')
  return { ...(JSON.parse(run.out()) as Ready), log: run.errors, kill: () => run.child.kill('SIGKILL') }
}

/** Waits until the first node sees the second one. */
const sees = ({ url }: Ready, { node }: Ready): Promise<void> =>
  expect
    .poll(async () => (await fetch(`${url}/v1/nodes`)).json())
    .toMatchObject({
      nodes: expect.arrayContaining([expect.objectContaining({ id: node, status: 'up' })]) as unknown,
    })

for (const [form, content] of [
  ['a byte order mark, quotes and a space', `\uFEFF"${KEY}" \r\n${COMMENT}\r\n`],
  ['UTF-16', Buffer.from(`\uFEFF${KEY}`, 'utf16le')],
] as const) {
  testWithRelease(
    `released and new agents with a secret file with ${form} dial each other`,
    async (project) => {
      const first = await startAgent(commandOf(project), content)
      const upgraded = await startAgent(COMMAND, content, first)
      await sees(first, upgraded)
      // Otherwise the next nodes could meet through it.
      first.kill()
      const old = await startAgent(commandOf(project), content, upgraded)
      await sees(old, upgraded)
      old.kill()
      await sees(await startAgent(commandOf(project), KEY, upgraded), upgraded)
    },
  )
}

for (const [form, secret] of [
  ['a list in the variable', { variable: `["${KEY}", "${KEY.toUpperCase()}"]` }],
  ['a comment above the key', `#rollcall-cluster-secret\n${KEY}\nROLLCALL_JOIN=seeds.example:7400\n`],
] as const) {
  testWithRelease(`a cluster with ${form} upgrades node by node`, async (project) => {
    const old = await startAgent(commandOf(project), secret)
    const first = await startAgent(COMMAND, secret, old)
    await sees(old, first)
    old.kill()
    const second = await startAgent(COMMAND, secret, first)
    await sees(first, second)
    await sees(second, await startAgent(commandOf(project), KEY, second))
  })
}

testWithRelease('released and present nodes rotate their secret, and none goes down', async (released) => {
  const present = await projectWithPackage()
  const next = KEY.toUpperCase()
  const nodes = [await startNode(released, { secret: KEY })]
  for (const project of [present, released, present])
    nodes.push(await startNode(project, { secret: KEY, join: nodes[0]!.addresses }))
  const names: string[] = []
  /** Each node registers a further service, which all others must find. */
  const talk = async (): Promise<void> => {
    for (const node of nodes) {
      names.push(`Service${String(names.length).padStart(2, '0')}`)
      await node.ask('register', names.at(-1))
    }
    for (const node of nodes) await expect.poll(() => node.ask('found')).toEqual(names)
  }
  await talk()
  for (const secret of [[KEY, next], [next, KEY], [next]]) {
    for (const node of nodes) {
      await node.ask('reload', { secret })
      await talk()
    }
  }
  for (const node of nodes) expect(await node.ask('events')).toEqual([])
})
