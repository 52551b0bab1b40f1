/** What the words of a filter are searched in, in lower case. */
export interface Searchable {
  /** Names of services and nodes. A word matches anywhere in them, so `mail` finds `SendMail`. */
  readonly names: string
  /** Everything else. A word must match from the start of a word, so `ready` does not find `unready`. */
  readonly text: string
  /** The ids of instances. As `text`, but a whole id is not the start of another: `n/7/1` does not find `n/7/12`. */
  readonly ids: string
}

/** One word of a filter. */
export interface Word {
  readonly letters: string
  /** Whether it begins with a letter or a digit. Any other word, such as `:8080`, matches anywhere. */
  readonly needsStart: boolean
  /** Whether it ends like the id of an instance. */
  readonly isWhole: boolean
  /** Whether it follows a negation. Only then it matches a negated word: `ready` does not find `not ready`. */
  readonly isNegated: boolean
}

const NEGATIONS = ['not', 'none']
/** The end of an id, also in the form of `shortIdOf`. */
const WHOLE = /\/(?:\d+|…)\/\d+$/

/** Takes the code of a character in lower case. Other scripts do not count, because some have no spaces between words. */
const isLetterOrDigit = (code: number): boolean => (code >= 97 && code <= 122) || (code >= 48 && code <= 57)

const startsWord = (text: string, at: number): boolean =>
  at === 0 || !isLetterOrDigit(text.charCodeAt(at - 1))

function followsNegation(text: string, at: number): boolean {
  if (text[at - 1] !== ' ') return false
  return NEGATIONS.some((word) => text.endsWith(word, at - 1) && startsWord(text, at - 1 - word.length))
}

/** Splits what the user has typed. Upper and lower case are equal. */
export const wordsOf = (q = ''): readonly Word[] =>
  (q.toLowerCase().match(/\S+/g) ?? []).map((letters, at, all) => ({
    letters,
    needsStart: isLetterOrDigit(letters.charCodeAt(0)),
    isWhole: WHOLE.test(letters),
    isNegated: NEGATIONS.includes(all[at - 1] ?? ''),
  }))

/** Joins the values that something shows. Those that are missing are left out. */
export const joinValues = (values: readonly (string | number | false | null | undefined)[]): string =>
  values
    .filter((value) => typeof value === 'string' || typeof value === 'number')
    .join('\n')
    .toLowerCase()

/** Whether a word of a text in lower case begins with this word. */
export function isInText(text: string, { letters, needsStart, isNegated }: Word): boolean {
  for (let at = text.indexOf(letters); at >= 0; at = text.indexOf(letters, at + 1)) {
    if (!needsStart || (startsWord(text, at) && (isNegated || !followsNegation(text, at)))) return true
  }
  return false
}

/** See `Searchable` for the rules. */
export const hasWord = ({ names, text, ids }: Searchable, word: Word): boolean =>
  names.includes(word.letters) ||
  isInText(text, word) ||
  (isInText(ids, word) && (!word.isWhole || `${ids}\n`.includes(`${word.letters}\n`)))

type Values = Parameters<typeof joinValues>[0]

/** A test whether names, other values and ids together have all words of `q`. */
export function wordMatcher(q: string | undefined): (names: Values, others: Values, ids?: Values) => boolean {
  const words = wordsOf(q)
  return (names, others, ids = []) => {
    const searchable = { names: joinValues(names), text: joinValues(others), ids: joinValues(ids) }
    return words.every((word) => hasWord(searchable, word))
  }
}
