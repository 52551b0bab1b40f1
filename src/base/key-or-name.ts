// Tells a key from the name of its file or variable. People write names in words, and a generator does not.
// It never asks the file system: Windows would send a key that begins with // to the network.

/** `secrets`, `myClusterKey2`, `SHOP`, or a short number. */
const WORD = /^(?:\p{Lu}?\p{Ll}{1,23}(?:\p{Lu}\p{Ll}{2,})*|\p{Lu}{1,15}|\p{Lo}+)?\d{0,4}$/u

/** A name may have a few characters outside of words, as in `k8s` or the suffix of a temporary folder. */
export function isWorded(text: string): boolean {
  const others = text.split(/[/\\._:~${}-]/).filter((part) => !WORD.test(part))
  return others.join('').length < Math.max(8, text.length / 3)
}

/** Only a path begins or ends like this, whatever ids are in between. */
export const SURE_PATH =
  /^(?:file:\/*|[A-Z]:|@)?[/\\](?:run|etc|var|tmp|opt|srv|mnt|usr|home|root|Users)[/\\]|[\w-]{3}\.(?:key|pem|txt|json|secret|token)$/

/** A folder with a plain name, and then any names, such as those of pods. */
const IN_FOLDER = /^(?:\.\.?|~|\/[a-z]{3,}|[a-z]{5,})\/[\w./-]*$/

/** Whether a text that was given as a path or an argument may be a key. A message must not repeat it. */
export const mayBeKey = (text: string): boolean =>
  !SURE_PATH.test(text) &&
  !IN_FOLDER.test(text) &&
  !isWorded(/[/\\]/.test(text) ? text.replaceAll(' ', '/') : text)

/** Stands for such a text in a message. */
export const HIDDEN_KEY = '(hidden, because it looks like a key)'

/** Replaces an error of the file system, which repeats the path. */
export const causeWithoutPath = (code: unknown): ErrorOptions => ({
  cause: Object.assign(new Error(String(code)), { code }),
})
