import { spawn } from 'node:child_process'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, onTestFinished } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { waitFor } from '../support/wait-for.ts'
import { testWithRelease } from './release.ts'

interface Line {
  readonly addresses?: string[]
  readonly heard?: string
  readonly sent?: number
  readonly seen?: Record<string, { last: number }>
  readonly faults?: string[]
}

async function startMember(project: string, name: string, seeds: readonly string[], ofPubSub: object) {
  const script = join(project, `member-${name}.mjs`)
  await copyFile(new URL('member.mjs', import.meta.url), script)
  const options = { cluster: CLUSTER, secret: 'a secret that both versions share', name, join: seeds }
  const child = spawn(process.execPath, [script, JSON.stringify(options), JSON.stringify(ofPubSub)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const lines: Line[] = []
  createInterface(child.stdout).on('line', (line) => lines.push(JSON.parse(line) as Line))
  const lineWith = (isIt: (line: Line) => unknown) =>
    waitFor(() => lines.find(isIt) ?? expect.fail('no line'))
  const { addresses = [] } = await lineWith((line) => line.addresses)
  return {
    name,
    addresses,
    hears: (other: string) => lineWith(({ heard }) => heard === other),
    stop: () => (child.stdin.end(), lineWith(({ faults }) => faults)),
  }
}

testWithRelease('a rolling upgrade under load loses no message, and ends on sockets', async (released) => {
  const running: Awaited<ReturnType<typeof startMember>>[] = []
  const start = async (project: string, name: string, ofPubSub = {}) => {
    const member = await startMember(project, name, running.at(-1)?.addresses ?? [], ofPubSub)
    await Promise.all(running.flatMap((other) => [other.hears(name), member.hears(other.name)]))
    running.push(member)
  }
  for (const number of [1, 2, 3]) await start(released, `old-${number}`)
  const ends: (Line & { name: string; witnesses: string[] })[] = []
  const stopOldest = async () => {
    const { name, stop } = running.shift()!
    ends.push({ ...(await stop()), name, witnesses: running.map((each) => each.name) })
  }
  for (const number of [1, 2, 3]) {
    await stopOldest()
    await start(await projectWithPackage(), `new-${number}`, { subscribedOnly: number !== 2 })
  }
  while (running.length > 0) await stopOldest()

  expect(ends.flatMap(({ faults }) => faults)).toEqual([])
  for (const { name, sent = 0, witnesses } of ends)
    for (const witness of ends.filter((end) => witnesses.includes(end.name)))
      expect(witness.seen?.[name]?.last, `${name} at ${witness.name}`).toBe(sent - 1)
  expect(ends[3]).toMatchObject({ name: 'new-1', sockets: 2, streams: 0 })
})
