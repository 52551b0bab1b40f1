import { appendFileSync } from 'node:fs'

/** The variable that names the file in which `--record` collects the tables of a benchmark. */
export const TABLES_FILE = 'ROLLCALL_BENCH_TABLES'

export interface Published {
  /** Its place in `docs/measurements.md`. */
  readonly id: string
  readonly markdown: string
}

/** Prints a result. With `--record`, it also goes into the page, if the page has a place for it and the whole benchmark succeeds. */
export function publish(id: string, markdown: string): void {
  console.log(`\n${markdown}\n`)
  const file = process.env[TABLES_FILE]
  if (file !== undefined) appendFileSync(file, `${JSON.stringify({ id, markdown })}\n`)
}
