import { isUtf8 } from 'node:buffer'
import { causeWithoutPath, HIDDEN_KEY, mayBeKey } from '../base/key-or-name.ts'
import { RollcallError, type RollcallErrorCode } from '../base/errors.ts'
import { readBoundedFile } from './bounded-file.ts'
import { quote } from '../base/validation.ts'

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

export const variableSource = (name: string): Source => ({
  place: () => `The variable ${name}`,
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

/** Reads a file that a person wrote. Warns if it has to guess the encoding. Throws `ROLLCALL_CONFIG_FILE`. */
export function readText(path: string, warn: Warn, bytes: Buffer = readBytes(path)): string {
  const text = decodeUnicode(bytes)
  if (text !== undefined) return text
  const lines = splitLines(bytes.toString('latin1'))
  const line = lines.findIndex((each) => !isUtf8(Buffer.from(each, 'latin1')))
  warn(`${fileSource(path).place(line + 1)} is not UTF-8, and is read as Windows-1252. Save it as UTF-8`)
  return lines.map(decodeLine).join('\n')
}

/** Decodes UTF-8 and UTF-16, and drops byte order marks. Undefined: the bytes are neither. */
export function decodeUnicode(bytes: Buffer): string | undefined {
  const start = bytes.toString('hex', 0, 6)
  // Without a mark, UTF-16 shows by the zero halves of its first characters.
  const isLittle = /^(?:fffe|(?:..00){3})/.test(start)
  const isBig = /^(?:feff|(?:00..){3})/.test(start)
  const encoding = isLittle ? 'utf-16le' : isBig ? 'utf-16be' : 'utf-8'
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes).replace(/^\uFEFF+/, '')
  } catch {
    return undefined
  }
}

export const splitLines = (text: string): string[] => text.split(/\r\n?|\n/)

/** The characters 128 to 159 of Windows-1252. The `TextDecoder` of some Node versions gives those of Latin-1. */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008DŽ\u008F\u0090‘’“”•–—˜™š›œ\u009DžŸ'

/** Line by line, because two editors may have saved one file. */
function decodeLine(latin1: string): string {
  const bytes = Buffer.from(latin1, 'latin1')
  if (isUtf8(bytes)) return new TextDecoder().decode(bytes)
  return latin1.replaceAll(/[\u0080-\u009F]/g, (char) => WINDOWS_1252.charAt(char.charCodeAt(0) - 0x80))
}
