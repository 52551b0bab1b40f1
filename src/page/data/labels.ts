const MAX_LABEL_LENGTH = 13
/** Enough for the random part of a name of `startRegistry`, with its hyphen. */
const END_LENGTH = 6

const cut = (text: string, fromStart: number): string =>
  text.length <= MAX_LABEL_LENGTH
    ? text
    : `${text.slice(0, fromStart)}…${text.slice(text.length - (MAX_LABEL_LENGTH - 1 - fromStart))}`

/** Keeps the end of a long text. */
export const endOf = (text: string): string => cut(text, 0)

const bothEndsOf = (text: string): string => cut(text, MAX_LABEL_LENGTH - 1 - END_LENGTH)

/** Ways to shorten a name, the most readable first: without its host and domain, without its domain, its start, and its end. */
const FORMS: readonly ((name: string) => string)[] = [
  (name) => bothEndsOf(name.replace(/(?<=.)@.*/s, '').replace(/(?<=.)\.[a-z].*/is, '')),
  (name) => endOf(name.replace(/(?<=.)\.[a-z].*/is, '')),
  (name) => cut(name, MAX_LABEL_LENGTH - 1),
  endOf,
]

/** A short label for each node. Names that fit stay whole. Where no form tells two names apart, the end of the id does. */
export function labelsOf(nodes: readonly { readonly id: string; readonly name: string }[]): string[] {
  const [labels = []] = FORMS.map((form) =>
    nodes.map(({ name }) => (name.length > MAX_LABEL_LENGTH ? form(name) : name)),
  ).sort((a, b) => new Set(b).size - new Set(a).size)
  return nodes.map(({ id, name }, at) => {
    const label = labels[at] ?? name
    const isTaken = nodes.some((other, place) => labels[place] === label && other.name !== name)
    return isTaken ? `${name.slice(0, MAX_LABEL_LENGTH - 1 - END_LENGTH)}…${id.slice(-END_LENGTH)}` : label
  })
}
