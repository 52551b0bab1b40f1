import { writeFile } from 'node:fs/promises'
import { contentOf, SCHEMA_FILES } from './json-schemas.ts'

for (const file of SCHEMA_FILES) await writeFile(file.target, contentOf(file))
