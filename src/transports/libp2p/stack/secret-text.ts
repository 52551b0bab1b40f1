/** A secret file ends a secret at a line break, and the option does not. Random bytes are no text, and get no warning. */
export function warnOfLineBreaks(secrets: readonly Uint8Array[]): void {
  const texts = secrets.map((secret) => new TextDecoder().decode(secret))
  if (!texts.some((text) => /[\r\n]/.test(text) && !/\uFFFD|(?!\s)\p{Cc}/u.test(text))) return
  process.emitWarning(
    'The option secret has a line break, at its end or because the key is wrapped. It is a part of the secret, so a node that reads this text from a secret file may not join. Use one line on all nodes',
    { code: 'ROLLCALL_INVALID_OPTION' },
  )
}
