import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { projectWith, shell, writeFiles } from './project.ts'

const { devDependencies } = JSON.parse(await readFile('package.json', 'utf8')) as {
  devDependencies: Record<string, string>
}
const PACKAGES = [
  'libp2p',
  ...['gossipsub', 'identify', 'noise', 'pnet', 'tcp', 'yamux'].map((name) => `@libp2p/${name}`),
].map((name) => `${name}@${devDependencies[name]}`)

/** The start of a program: its imports, and the function `createNode`. */
let preamble = ''
let project = ''
beforeAll(async () => {
  project = await projectWith(`${PACKAGES.join(' ')} @types/node@26`)
  const example = await readFile('examples/bring-your-own-libp2p.ts', 'utf8')
  preamble = example.slice(0, example.indexOf('async function createRegistryOnOwnNode'))
  await writeFiles(project, { 'example.mts': example })
})

/** Compiles a program, and returns all that it prints, also its warnings. */
const run = (name: string, flags = ''): Promise<string> =>
  shell(
    project,
    `"$tsc" --strict --skipLibCheck --module nodenext --types node ${flags} ${name}.mts && node ${name}.mjs 2>&1`,
    { tsc: resolve('node_modules/.bin/tsc') },
  )

test('the example compiles and runs in a project of its own', async () => {
  expect(await run('example')).toBe('Billing 1.0.0 is on provider, at http://127.0.0.1:8080')
})

test('with a secret, a node of the caller and the default node exchange megabytes, changes and a goodbye', async () => {
  const withSecret = preamble.replace(
    'start: false,',
    '$& connectionProtector: preSharedKey({ psk: swarmKey(secret) }),',
  )
  await writeFiles(project, {
    'mixed.mts': `${withSecret}
      import { randomBytes } from 'node:crypto'
      import { once } from 'node:events'
      import { preSharedKey } from '@libp2p/pnet'
      import { createTracker, Monitor } from 'rollcall'
      import { swarmKey } from 'rollcall/libp2p'

      const secret = randomBytes(32).toString('hex')
      const monitor = new Monitor()
      const sees = async (tracker, topic, count) => {
        while (tracker.list(topic).length < count) await once(tracker, 'diff', { signal: AbortSignal.timeout(60_000) })
        console.log(topic, count)
      }
      const fill = (tracker, topic) => {
        for (let key = 0; key < 1000; key++)
          tracker.track(monitor, topic, String(key), { text: randomBytes(1000).toString('hex') })
      }

      const usual = await createTracker({ secret, flush: 'eager' })
      fill(usual, 'from-usual')
      const transport = await fromLibp2p(await createNode(), { join: usual.nodes()[0].addresses })
      const own = await createTracker({ transport, flush: 'eager' })
      await sees(own, 'from-usual', 1000)
      fill(own, 'from-own')
      await sees(usual, 'from-own', 1000)
      usual.track(monitor, 'later', 'key', {})
      await sees(own, 'later', 1)

      const [[{ reason }]] = await Promise.all([once(usual, 'node_down'), own.close()])
      console.log(reason)
      monitor.close()
      await usual.close()`,
  })
  expect(await run('mixed', '--noCheck')).toBe('from-usual 1000\nfrom-own 1000\nlater 1\nleft')
})
