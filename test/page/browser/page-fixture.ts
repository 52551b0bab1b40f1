import type { Browser, BrowserContextOptions } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe } from 'vitest'
import { serveHttp, type HttpServer, type HttpServerOptions } from '../../../src/http/index.ts'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { MemoryNetwork } from '../../../src/testing/memory/network.ts'
import { memoryTransport, type MemoryTransport } from '../../../src/testing/memory/transport.ts'
import { launch, skipReason } from './browser.ts'
import { PageDriver } from './page-driver.ts'

interface OpenOptions extends BrowserContextOptions {
  /** Default: the URL of the server. */
  readonly url?: string
  /** The part of the address from the `#`. */
  readonly hash?: string
}

/** Two nodes, `hub` and `other`. `hub` serves the page, and is the administrator. */
export class PageFixture {
  readonly #browser: Browser
  readonly #network = new MemoryNetwork()
  readonly #transports = new Map<string, MemoryTransport>()
  readonly #pages: PageDriver[] = []
  #hub!: Registry
  #other!: Registry
  #server!: HttpServer

  private constructor(browser: Browser) {
    this.#browser = browser
  }

  static async create(browser: Browser): Promise<PageFixture> {
    const fixture = new PageFixture(browser)
    fixture.#hub = await fixture.#start('hub')
    fixture.#other = await fixture.#start('other')
    await fixture.serve()
    return fixture
  }

  get hub(): Registry {
    return this.#hub
  }

  get other(): Registry {
    return this.#other
  }

  get server(): HttpServer {
    return this.#server
  }

  async serve(options: HttpServerOptions = {}): Promise<void> {
    this.#server = await serveHttp(this.#hub, { port: 0, ...options })
  }

  /** Replaces the server. */
  async restart(options: HttpServerOptions): Promise<void> {
    await this.#server.close()
    await this.serve(options)
  }

  /** Opens the page in a new browser session. */
  async open({ url = this.#server.url, hash = '', ...options }: OpenOptions = {}): Promise<PageDriver> {
    const page = await PageDriver.open(this.#browser, url + hash, options)
    this.#pages.push(page)
    return page
  }

  /** Stops `other` as in a crash: its peers get no message. */
  async crashOther(): Promise<void> {
    await this.#transports.get('other')?.stop()
  }

  async close(): Promise<void> {
    await Promise.all(this.#pages.map((page) => page.close()))
    await this.#server.close()
    await Promise.all([this.#hub.close(), this.#other.close()])
  }

  async #start(name: string): Promise<Registry> {
    const transport = memoryTransport(this.#network, {
      id: `id-${name}`,
      address: `/memory/${name}`,
      join: ['/memory/hub'],
    })
    this.#transports.set(name, transport)
    return await createRegistry({ transport, name, flush: 'eager', administrators: ['id-hub'] })
  }
}

/** Like `describe`, with a new fixture for each test. Skipped when there is no browser. */
export function describePage(title: string, body: (fixture: () => PageFixture) => void): void {
  describe.skipIf(skipReason !== undefined)(title, () => {
    let browser: Browser
    let fixture: PageFixture
    beforeAll(async () => {
      browser = await launch()
    })
    afterAll(() => browser.close())
    beforeEach(async () => {
      fixture = await PageFixture.create(browser)
    })
    afterEach(() => fixture.close())
    body(() => fixture)
  })
}

/** Service names that try to break the page. */
export const HOSTILE = [
  '<img src=x onerror=alert(1)>',
  '</script><script>alert(2)</script>',
  '__proto__',
  'constructor',
  '\u202Egpj.exe',
  '🦊 %2F../?&#',
  '"\'`${1}`',
  'w'.repeat(256),
  'javascript:alert(3)',
]
