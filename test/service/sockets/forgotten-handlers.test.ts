import { expect, test } from 'vitest'
import { runProgram } from '../../base/sockets/program.ts'

test('a handler whose promise nothing can settle is freed, and does not hold up the stop', async () => {
  const result = await runProgram(`
    import { setTimeout as sleep } from 'node:timers/promises'
    import { serve, startRegistry } from 'rollcall/service'
    const registry = await startRegistry({ console: false, env: false, settleMs: 0, graceMs: 3_600_000 })
    let seen
    const { instance } = await serve(registry, { name: 'A', version: '1.0.0' }, async (_, response) => {
      seen = new WeakRef(response.end())
      await new Promise(() => {})
    })
    await (await fetch('http://' + instance.address)).text()
    const collecting = setInterval(gc, 50)
    await registry.shutdown()
    while (seen.deref() !== undefined) await sleep(200)
    clearInterval(collecting)`)
  expect(result).toEqual({ end: 0, lines: [] })
})

test('a server whose registration has ended is freed, although a handler of another one still runs', async () => {
  const result = await runProgram(`
    import { setTimeout as sleep } from 'node:timers/promises'
    import { serve, startRegistry } from 'rollcall/service'
    const registry = await startRegistry({ console: false, env: false, settleMs: 0 })
    let finish
    const work = new Promise((resolve) => (finish = resolve))
    const { instance } = await serve(registry, { name: 'A', version: '1.0.0' }, (_, response) => (response.end(), work))
    await (await fetch('http://' + instance.address)).text()
    const seen = await serve(registry, { name: 'B', version: '1.0.0' }, () => {}).then((registration) => {
      registration.unregister()
      return new WeakRef(registration.server)
    })
    // In a function of its own, because the frame of this one would keep the result alive.
    const isAlive = () => seen.deref() !== undefined
    while (isAlive()) await sleep(50).then(() => gc())
    finish()
    await registry.shutdown()`)
  expect(result).toEqual({ end: 0, lines: [] })
})
