import type * as Repl from 'node:repl'

/** Loads `node:repl` at its first use, because that is slow. A bundler would move an `import` to the start of the program. */
export const nodeRepl = (): typeof Repl => process.getBuiltinModule('node:repl')
