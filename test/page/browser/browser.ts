import { existsSync } from 'node:fs'
import { chromium, type Browser, type LaunchOptions } from 'playwright-core'

/**
 * Where the packages of Debian install Chromium. The headless shell comes first, because it needs only half of the CPU
 * time.
 */
const PATHS = ['/usr/bin/chromium-headless-shell', '/usr/bin/chromium']
const PATH = process.env['CHROMIUM_PATH'] ?? PATHS.find((path) => existsSync(path))

/** Why the browser tests cannot run, or undefined if they can. */
export const missingBrowser = (): string | undefined =>
  PATH !== undefined && existsSync(PATH)
    ? undefined
    : "there is no Chromium: install Debian's package chromium-headless-shell, or set CHROMIUM_PATH"

/** Why the browser tests are skipped. In CI they are never skipped, so a missing browser is a failure there. */
export const skipReason = process.env['CI'] === 'true' ? undefined : missingBrowser()

export const launch = (options?: LaunchOptions): Promise<Browser> =>
  chromium.launch({ executablePath: PATH ?? '', ...options })
