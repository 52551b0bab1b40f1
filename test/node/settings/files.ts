import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

/** Writes a file that lasts until the test ends. */
export function fileWith(content: string | Uint8Array): string {
  const folder = mkdtempSync(join(tmpdir(), 'rollcall-settings-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'file')
  writeFileSync(path, content)
  return path
}

const crlf = (text: string): string => text.replaceAll('\n', '\r\n')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

/** How editors and shells save a text. Each must give the same result. */
export const SAVED_FORMS: readonly (readonly [string, (text: string) => string | Buffer])[] = [
  ['as it is', (text) => text],
  ['with a line break at the end', (text) => `${text}\n`],
  ['with a byte order mark', (text) => `\uFEFF${text}\n`],
  ['with two byte order marks', (text) => `\uFEFF\uFEFF${text}\n`],
  ['with CRLF', (text) => crlf(`${text}\n`)],
  ['with CR', (text) => `${text}\n`.replaceAll('\n', '\r')],
  ['by PowerShell', (text) => utf16(crlf(`\uFEFF${text}\n`))],
  ['as big-endian UTF-16', (text) => utf16(crlf(`\uFEFF${text}\n`)).swap16()],
  ['with blank lines', (text) => `\n${text.replaceAll('\n', '\n \n')}\n\n`],
  ['with outer spaces', (text) => `${text.replaceAll(/^|$/gm, ' \t')}\n`],
  ['with spaces of a web page', (text) => `\u00A0${text}\u200B\n`],
]
