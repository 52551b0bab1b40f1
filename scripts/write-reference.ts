import { writeFile } from 'node:fs/promises'
import { PAGES_WITH_TABLES, updateTables } from './reference-tables.ts'

for (const path of PAGES_WITH_TABLES) await writeFile(path, await updateTables(path))
