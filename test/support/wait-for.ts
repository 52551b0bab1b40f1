import { vi } from 'vitest'

/** Long enough for a busy machine. A test that must be fast measures the time itself. */
const DEADLINE_MS = 30_000

/** Repeats a check until it no longer throws, and returns its result. Throws its last error after the deadline. */
export const waitFor = <T>(
  check: () => T | Promise<T>,
  { timeout = DEADLINE_MS, interval = 20 }: { readonly timeout?: number; readonly interval?: number } = {},
): Promise<T> => vi.waitFor(check, { timeout, interval })
