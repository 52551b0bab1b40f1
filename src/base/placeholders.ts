import { RollcallError, type RollcallErrorCode } from './errors.ts'
import { isWorded, SURE_PATH } from './key-or-name.ts'

/** The SHA-256 of "test". It is printed in many manuals. */
const PUBLISHED_KEY = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'

/** `${NAME}`, `$(NAME)` and `{{ name }}`, whatever the name is. */
const SURE_REFERENCE = /^(?:\$\{\w+\}|\$\(\w+\)|\{\{-? .+ -?\}\})$/

/** How shells, templates and manuals refer to a value that is elsewhere. */
const REFERENCES = [
  // ${NAME}, $(cat file), {{ .Values.name }}
  /^(?:[\w-]+[=_-])?(?:\$+\{.+\}|\$\(.+\)|\$*\{\{.+\}\})(?:[_-][a-z]+)*$/,
  // $NAME, %NAME%, __NAME__, SOME_NAME
  /^(?:\$+(?:env:)?|[%@])?[A-Z\d]*_[A-Z\d_]*[A-Z]{3}[\d_]*[%@]?$/,
  /^[$%](?:[A-Z]+|[a-z_]+(?:[A-Z][a-z]{2,})*)\d?%?$/,
  // <your secret>, `cat file`
  /^[<`][\w ./-]+[>`]$/,
  // ./file, C:\file, folder/file
  /^(?:\.\.?|~|[A-Z]:)[/\\][\w ./\\-]+$|^(?=.*\/)(?:[a-z.:/_-]{3}\d+|[a-z.:/_-]){1,256}$/,
  // change-me, your-secret-here
  /^(?=[\w .!-]+$).*(?:(?<![a-z])(?:change|replace)[ _-]?(?:me|this)|placeholder|(?:secret|token|key)[ _-](?:goes[ _-])?here)/i,
]

/** `NAME_2` and `k8s/file`. A short random key can look the same, so these also need a telling word. */
const LOOSE_REFERENCE = /^(?=.*_)[A-Z\d_]+$|^(?=.*\/)[a-z\d.:/_-]+$/
const TELLING_WORD = /secret|token|(?:\b|_)(?:keys?|psk)(?:\b|_)|passw|rollcall|cluster|vault/i

/** Random Base64 can begin with `/tmp/`, and a random password can end with `.key`. */
const isPath = (text: string): boolean =>
  SURE_PATH.test(text) &&
  /^[\p{L}\d_ ./\\:~@${}-]+$/u.test(text) &&
  (/[./\\]\p{Ll}+$/u.test(text) || !/[A-Z]/.test(text) || isWorded(text))

const isReference = (text: string): boolean =>
  SURE_REFERENCE.test(text) ||
  ((REFERENCES.some((form) => form.test(text)) || (LOOSE_REFERENCE.test(text) && TELLING_WORD.test(text))) &&
    isWorded(text.replaceAll(/[ "()%<>`@=|]/g, '/')))

/**
 * Throws if a stranger can guess a secret or a token, because it is published or only names the place of the key. All nodes
 * agree on such a text, so nothing else would fail.
 *
 * @param subject - begins the message, which never has the key
 */
export function refusePlaceholder(
  subject: string,
  key: string | Uint8Array,
  code: RollcallErrorCode = 'ROLLCALL_INVALID_OPTION',
): void {
  const bytes = Buffer.from(key)
  const text = bytes.toString().trim()
  const refuse = (fault: string): never => {
    throw new RollcallError(code, `${subject} ${fault}. Make a key with: openssl rand -hex 32`)
  }
  if (text.toLowerCase() === PUBLISHED_KEY || bytes.toString('hex') === PUBLISHED_KEY)
    refuse('is an example key from a manual, so everyone knows it')
  if (isPath(text) || isReference(text))
    refuse(
      'looks like a placeholder or the path of a file, so a stranger can guess it. Give the value of the variable, or the content of the file',
    )
}
