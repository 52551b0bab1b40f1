import module from 'node:module'

/**
 * Saves the compiled code of this process for others, see `bundled.ts`. Node would do it when the process exits, but most
 * processes of the tests are killed. Node 20 has no such cache.
 */
export function saveCompiledCode(): void {
  const { flushCompileCache } = module as { flushCompileCache?: () => void }
  flushCompileCache?.()
}
