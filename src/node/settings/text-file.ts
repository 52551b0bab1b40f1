import { causeWithoutPath, HIDDEN_KEY, mayBeKey } from '../../base/key-or-name.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { readBoundedFile } from './bounded-file.ts'
import { quote } from '../../base/validation.ts'

/** Receives what is doubtful in a setting, but does not stop the start. */
export type Warn = (message: string) => void

/** Where a setting comes from. Its messages name the place, and never repeat the text, which may be a secret. */
export interface Source {
  /** Begins a sentence about the whole, or about one line. */
  readonly place: (line?: number) => string
  readonly code: RollcallErrorCode
}

export function fileSource(path: string): Source {
  const name = quote(path)
  return {
    place: (line) => (line === undefined ? `The file ${name}` : `The file ${name}, line ${line},`),
    code: 'ROLLCALL_CONFIG_FILE',
  }
}

/** @param text - the value. Only if it has several lines, a message names one */
export const variableSource = (name: string, text = ''): Source => ({
  place: (line) =>
    line === undefined || !/[\r\n]/.test(text.trim())
      ? `The variable ${name}`
      : `The variable ${name}, line ${line},`,
  code: 'ROLLCALL_INVALID_OPTION',
})

export const sourceError = ({ place, code }: Source, fault: string, line?: number): RollcallError =>
  new RollcallError(code, `${place(line)} ${fault}`)

/** Throws `ROLLCALL_CONFIG_FILE`. */
export function readBytes(path: string): Buffer {
  try {
    return readBoundedFile(path)
  } catch (cause) {
    const { place, code } = fileSource(path)
    const { code: reason } = cause as NodeJS.ErrnoException
    if (reason !== undefined && mayBeKey(path))
      throw new RollcallError(
        code,
        `The file ${HIDDEN_KEY} cannot be read: ${reason}. Give the path of a file, not its content`,
        causeWithoutPath(reason),
      )
    throw new RollcallError(code, `${place()} cannot be read: ${(cause as Error).message}`, { cause })
  }
}

const ENCODING_BY_MARK: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' }

/** Reads UTF-8, or UTF-16 with a byte order mark. Throws `ROLLCALL_CONFIG_FILE`. */
export function readText(path: string): string {
  const bytes = readBytes(path)
  const text = new TextDecoder(ENCODING_BY_MARK[bytes.toString('hex', 0, 2)]).decode(bytes)
  // The decoder replaces wrong bytes with U+FFFD. UTF-16 without a mark has zeros.
  const index = splitLines(text).findIndex((line) => line.includes('\uFFFD') || line.includes('\0'))
  if (index >= 0) throw sourceError(fileSource(path), 'is not UTF-8 text. Save the file as UTF-8', index + 1)
  return text
}

export const splitLines = (text: string): string[] => text.split(/\r\n?|\n/)
