// Records the public surface of the built package. See "What is released" in CONTRIBUTING.md.
import { writeFileSync } from 'node:fs'
import { apiReport, REPORT_FILE } from './api-report.ts'
import { NAMES_FILE, publicNames } from './public-names.ts'

writeFileSync(REPORT_FILE, apiReport())
writeFileSync(NAMES_FILE, `${publicNames().join('\n')}\n`)
