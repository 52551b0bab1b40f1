import type * as Repl from 'node:repl'

/**
 * Loads `node:repl` at its first use. Up to Node 24 it loads `node:domain`, which changes every `EventEmitter` of the
 * process. A bundler would move an `import` to the start of the program.
 */
export const nodeRepl = (): typeof Repl => process.getBuiltinModule('node:repl')
