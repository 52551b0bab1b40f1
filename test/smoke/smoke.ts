import type { Stack } from '../processes/node.ts'
import { bundled } from '../support/bundled.ts'
import type { ChildCommands } from '../processes/child.ts'
import { Fleet, until, type Child } from '../processes/fleet.ts'

/**
 * A quick test of real processes on the running Node version, without a test framework. Nodes must find each other, and
 * notice when one ends. There are three nodes of each kind, and a mixed pair. The exit code is 0 or 1.
 */
const CLUSTERS = [
  { title: 'default nodes', stacks: ['default', 'default', 'default'] },
  { title: 'borrowed nodes', stacks: ['borrowed', 'borrowed', 'borrowed'] },
  { title: 'both kinds of node', stacks: ['default', 'borrowed'] },
] as const

interface Member {
  readonly name: string
  readonly id: string
  readonly child: Child<ChildCommands>
}

const fleet = new Fleet<ChildCommands>(await bundled(new URL('../processes/child.ts', import.meta.url)))

const print = (line: string): boolean => process.stdout.write(`${line}\n`)

async function start(stacks: readonly Stack[]): Promise<Member[]> {
  const members: Member[] = []
  let join: string[] = []
  fleet.prepare(stacks.length)
  for (const [index, stack] of stacks.entries()) {
    const name = `n${index}`
    const child = fleet.spawn()
    const { id, addresses } = await child.ask('open', { stack, name, join })
    await child.ask('register', { name: 'shared', version: '2.1.0' })
    members.push({ name, id, child })
    if (index === 0) join = [...addresses]
  }
  return members
}

/** Waits until every member finds `shared` on exactly these members. */
async function agree(members: readonly Member[], what: string): Promise<void> {
  const expected = members.map(({ id }) => id).sort()
  for (const { child, name } of members) {
    await until(async () => String((await child.ask('providersOf', 'shared')).sort()) === String(expected), {
      what: `${name} agrees after ${what}`,
      deadlineMs: 10_000,
    })
    const { ok } = await child.ask('lookup', 'shared', '~> 2.0')
    if (!ok) throw new Error(`${name} finds no shared ~> 2.0 after ${what}`)
  }
}

async function run({ title, stacks }: (typeof CLUSTERS)[number]): Promise<void> {
  const members = await start(stacks)
  await agree(members, 'the start')
  for (const how of ['close', 'kill -9'].slice(0, stacks.length - 1)) {
    const gone = members.pop()
    if (gone === undefined) return
    if (how === 'close') await gone.child.ask('close')
    else await gone.child.kill()
    await agree(members, how)
    if (how !== 'close') continue
    const { code } = await gone.child.ended
    if (code !== 0) throw new Error(`${gone.name} ended with ${String(code)} after its close`)
  }
  print(`${title}: ${stacks.length} nodes found each other, and noticed the ones that ended`)
}

print(`Node ${process.version}`)
try {
  await Promise.all(CLUSTERS.map(run))
} catch (error) {
  print(error instanceof Error ? error.message : String(error))
  process.exitCode = 1
} finally {
  await fleet.end()
}
