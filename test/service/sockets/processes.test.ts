import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { projectWithPackage } from '../../support/bundled.ts'
import { freePort } from '../../support/free-port.ts'
import { onUnix } from '../../support/systems.ts'

/** Runs a program on the built package. */
async function run(code: string) {
  const folder = await mkdtemp(join(await projectWithPackage(), 'service-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'main.mjs')
  await writeFile(file, `import { serve, startRegistry } from 'rollcall/service'\n${code}`)
  return new Promise((resolve) =>
    execFile(process.execPath, [file], (error, stdout, stderr) =>
      resolve({ signal: error?.signal, stdout, stderr }),
    ),
  )
}

test.each([
  ['get different free ports', false, 2],
  ['share a given port', true, 1],
])('workers of node:cluster %s', async (_, isGiven, ports) => {
  const port = isGiven ? await freePort() : 0
  const result = await run(`import cluster from 'node:cluster'
    import { once } from 'node:events'
    if (cluster.isPrimary) {
      const workers = [cluster.fork(), cluster.fork()]
      const addresses = await Promise.all(workers.map((worker) => once(worker, 'message')))
      console.log(new Set(addresses.map(([address]) => address)).size)
      for (const worker of workers) worker.process.kill()
    } else {
      const service = { name: 'Service' + cluster.worker.id, version: '1.0.0' }
      process.send((await serve(await startRegistry({ settleMs: 0 }), service, () => {}, { port: ${port} })).instance.address)
    }`)
  expect(result).toMatchObject({ stdout: `${ports}\n`, stderr: '' })
})

onUnix('signals').each([
  ['before serve', 'signal(); await once(registry.tracker, "close")'],
  ['while serve waits', 'registry.once("service_up", signal)'],
])('a signal %s ends the process after its clean-up, without an error', async (_, line) => {
  const result = await run(`import { once } from 'node:events'
    import { setTimeout } from 'node:timers/promises'
    const after = () => setTimeout(100).then(() => console.log('cleaned up'))
    const registry = await startRegistry({ join: '127.0.0.1:1', settleMs: 0, after, logger: false })
    const signal = () => process.kill(process.pid, 'SIGTERM')
    ${line}
    await serve(registry, { name: 'Billing', version: '1.0.0' }, () => {})
    console.log('ready')`)
  expect(result).toEqual({ signal: 'SIGTERM', stdout: 'cleaned up\n', stderr: '' })
})
