import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { expect } from 'vitest'
import { waitFor } from '../../support/wait-for.ts'

/** Reads and controls one open page, and collects its problems. */
export class PageDriver {
  readonly page: Page
  /** Dialogs, errors, violations of the content security policy, and requests to other servers. */
  readonly problems: string[] = []

  private constructor(page: Page, origin: string) {
    this.page = page
    page.on('dialog', (dialog) => {
      this.problems.push(`dialog: ${dialog.message()}`)
      void dialog.dismiss()
    })
    page.on('pageerror', (error) => this.problems.push(`error: ${error.message}`))
    page.on('console', (line) => {
      if (line.type() === 'error' || line.type() === 'warning') this.problems.push(`console: ${line.text()}`)
    })
    page.on('request', (request) => {
      const url = request.url()
      if (!url.startsWith(origin) && !url.startsWith('data:'))
        this.problems.push(`request to another server: ${url}`)
    })
  }

  /** Opens the URL in a new browser session. */
  static async open(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<PageDriver> {
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options })
    // This timeout only ends tests that hang.
    context.setDefaultTimeout(60_000)
    const driver = new PageDriver(await context.newPage(), new URL(url).origin)
    await driver.page.goto(url)
    return driver
  }

  /** The rows of a table that are drawn, as the texts of their cells. */
  async rows(table: string): Promise<string[][]> {
    return await this.page.evaluate<string[][]>(
      `[...document.querySelectorAll('[aria-label="${table}"] [role=rowgroup] > *')]
        .map((row) => [...row.children].map((cell) => cell.textContent.trim()))`,
    )
  }

  /** The first cell of each row that is drawn. */
  async names(table = 'Services'): Promise<(string | undefined)[]> {
    return (await this.rows(table)).map(([name]) => name)
  }

  /** The text of all elements that match. '': there is none. */
  async text(selector: string): Promise<string> {
    return (await this.page.locator(selector).allTextContents()).join('\n')
  }

  /** The text of the part of a view that has this title. */
  async panel(title: string): Promise<string> {
    return (await this.page.getByRole('region', { name: title, exact: true }).allInnerTexts())
      .join()
      .replaceAll(/\s+/g, ' ')
  }

  /** Clicks the first link or button with this name. */
  async click(role: 'link' | 'button', name: string | RegExp): Promise<void> {
    await this.page.getByRole(role, { name, exact: true }).first().click()
  }

  /** Types into a field, and presses Enter. */
  async enter(label: string, text: string): Promise<void> {
    const field = this.page.getByLabel(label, { exact: true })
    await field.fill(text)
    await field.press('Enter')
  }

  /** Goes to another address of the page, and waits for the title of its view. */
  async go(hash: string, title: string): Promise<void> {
    await this.page.evaluate(`location.hash = ${JSON.stringify(hash)}`)
    await waitFor(async () => expect(await this.text('h1')).toBe(title))
  }

  /** Status of the event stream. */
  async status(): Promise<string | null> {
    return await this.page.locator('#status').textContent()
  }

  /** Label or text of the element that has the focus. */
  async focused(): Promise<string> {
    return await this.page.evaluate<string>(
      `((e) => e.ariaLabel || e.labels?.[0]?.textContent || e.textContent)(document.activeElement)`,
    )
  }

  /** Pixels by which the page is wider than the window. */
  async horizontalOverflow(): Promise<number> {
    return await this.page.evaluate<number>(
      'document.documentElement.scrollWidth - document.documentElement.clientWidth',
    )
  }

  async close(): Promise<void> {
    // The page may be making a request that the test answers. That would fail as soon as the page is closed.
    await this.page.unrouteAll({ behavior: 'ignoreErrors' })
    await this.page.context().close()
  }
}
