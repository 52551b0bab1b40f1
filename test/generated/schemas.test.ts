import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { contentOf, SCHEMA_FILES } from '../../scripts/json-schemas.ts'

test(
  'the generated schemas are those of the types. If not, run npm run generate',
  { timeout: 120_000 },
  async () => {
    for (const file of SCHEMA_FILES) expect(await readFile(file.target, 'utf8')).toBe(contentOf(file))
  },
)
