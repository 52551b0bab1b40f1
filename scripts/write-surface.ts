// Records the public API of the built package. See "What is released" in CONTRIBUTING.md.
import { writeFileSync } from 'node:fs'
import { apiReport, REPORT_FILE } from './api-report.ts'

writeFileSync(REPORT_FILE, apiReport())
