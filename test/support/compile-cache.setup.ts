import { flushCompileCache } from 'node:module'
import { beforeAll } from 'vitest'

// By then the test file has loaded its imports.
beforeAll(() => flushCompileCache())
