// Cc: control characters. Cs: lone surrogates, which UTF-8 cannot encode.
const FORBIDDEN = /[\p{Cc}\p{Cs}]/u
const LONE_SURROGATE = /\p{Cs}/u
const NOT_ASCII = /[\u0080-\uffff]/

/** True when the text has no lone surrogate, so that UTF-8 encodes it unchanged. */
export const isWellFormed = (text: string): boolean => !LONE_SURROGATE.test(text)

/** Length of a well-formed text in UTF-8, bytes. */
export function utf8Length(text: string): number {
  let bytes = text.length
  if (!NOT_ASCII.test(text)) return bytes
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit < 0x80) continue
    // Each half of a surrogate pair counts 2 bytes: their character takes 4.
    bytes += unit < 0x800 || (unit >= 0xd800 && unit <= 0xdfff) ? 1 : 2
  }
  return bytes
}

/** True when the text takes more than `maxBytes` in UTF-8. */
export const isLonger = (text: string, maxBytes: number): boolean =>
  // A UTF-16 unit takes 1 to 3 bytes, so most texts need no count.
  text.length > maxBytes || (text.length * 3 > maxBytes && utf8Length(text) > maxBytes)

/**
 * Checks the name of a topic, key, service or node. Returns the rule that it breaks, or undefined for a valid name.
 *
 * A valid name is a non-empty, well-formed Unicode string without control characters, of at most `maxBytes` in UTF-8.
 * `__proto__` is a valid name, so keep names in a `Map`.
 */
export function nameFault(value: unknown, maxBytes: number): string | undefined {
  if (typeof value !== 'string') return 'must be a string'
  if (value === '') return 'must not be empty'
  if (isLonger(value, maxBytes)) return `must be at most ${maxBytes} bytes long`
  if (FORBIDDEN.test(value)) return 'must be well-formed Unicode without control characters'
  return undefined
}

/** Printable ASCII without outer spaces: the common case, which needs no further checks. */
const PLAIN_LABEL = /^[!-~](?:[ -~]*[!-~])?$/

/**
 * Checks a name that people read and compare: of a service, node, zone, function or capability. Returns the rule that it
 * breaks, or undefined.
 *
 * As `nameFault`, but two names that look the same must be the same: white space at the ends, and spellings other than
 * Unicode's NFC, are not valid.
 */
export function labelFault(value: unknown, maxBytes: number): string | undefined {
  const fault = nameFault(value, maxBytes)
  if (fault !== undefined || typeof value !== 'string' || PLAIN_LABEL.test(value)) return fault
  if (value.trim() !== value) return 'must not begin or end with white space'
  if (value.normalize('NFC') !== value) return "must be in Unicode form NFC: use value.normalize('NFC')"
  return undefined
}
