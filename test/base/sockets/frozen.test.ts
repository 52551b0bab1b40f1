import { expect, onTestFinished, test, vi } from 'vitest'
import { runProgram } from './program.ts'

test('a program that freezes Promise itself starts', async () => {
  const source = `import { createRegistry } from 'rollcall'
    const start = () => createRegistry().then(() => 'started', ({ code }) => code)
    console.log(await start())
    Object.freeze(Promise)
    console.log(await start())
    process.exit()`
  expect((await runProgram(source)).lines).toEqual(['started', 'started'])
})

test('under --frozen-intrinsics, the start names the flag, and a memory transport works', async () => {
  const source = `import { createRegistry } from 'rollcall'
    import { MemoryNetwork, memoryTransport } from 'rollcall/testing'
    await createRegistry().catch(({ code, message }) => console.log(code, message))
    const registry = await createRegistry({ transport: memoryTransport(new MemoryNetwork()) })
    registry.register({ name: 'Billing', version: '1.0.0' })
    console.log(registry.lookupAll('Billing').length)
    process.exit()`
  vi.stubEnv('NODE_OPTIONS', '--no-warnings --frozen-intrinsics')
  onTestFinished(() => void vi.unstubAllEnvs())
  const { lines } = await runProgram(source)
  expect(lines).toEqual([expect.stringMatching(/^ROLLCALL_START_FAILED .* --frozen-intrinsics/), '1'])
})
