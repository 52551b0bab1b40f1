import { beforeAll } from 'vitest'
import { saveCompiledCode } from './compile-cache.ts'

// By then the test file has loaded its imports.
beforeAll(saveCompiledCode)
