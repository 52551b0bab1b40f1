import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import { runProgram } from '../../base/sockets/program.ts'
import { onUnix } from '../../support/systems.ts'

const urlOf = (name: string) => pathToFileURL(createRequire(import.meta.url).resolve(name)).href

onUnix('signals')(
  'NestJS with its shutdown hooks finishes a request, and then until and after run',
  async () => {
    const result = await runProgram(`
    import { setTimeout as sleep } from 'node:timers/promises'
    import { serve, startRegistry } from 'rollcall/service'
    const { Controller, Get, Module } = await import('${urlOf('@nestjs/common')}')
    const { NestFactory } = await import('${urlOf('@nestjs/core')}')
    class Billing {
      async pay() {
        process.kill(process.pid, 'SIGTERM')
        // NestJS raises the signal again after this request, and so over a second after the first one.
        await sleep(1_500)
        return 'paid'
      }
      onApplicationShutdown() {
        console.log('hook')
        setTimeout(endJob, 300)
      }
    }
    class App {}
    Get()(Billing.prototype, 'pay', Object.getOwnPropertyDescriptor(Billing.prototype, 'pay'))
    Controller()(Billing)
    Module({ controllers: [Billing] })(App)
    let endJob
    const job = new Promise((resolve) => (endJob = resolve))
    process.removeAllListeners('warning')
    const app = await NestFactory.create(App, { logger: false })
    await app.enableShutdownHooks().listen(0, '127.0.0.1')
    const until = () => Promise.all([job, answer]).then(([, text]) => console.log(text))
    const registry = await startRegistry({ console: false, env: false, graceMs: 600_000, until, after: () => console.log('after') })
    await serve(registry, { name: 'Billing', version: '1.0.0' }, app.getHttpServer())
    setInterval(() => {}, 1_000)
    const answer = fetch(await app.getUrl()).then((response) => response.text())`)
    expect(result).toEqual({ end: 'SIGTERM', lines: ['hook', 'paid', 'after'] })
  },
)
