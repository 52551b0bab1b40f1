/** A text that is one URL. The URL parser allows spaces and quotes in its password, at which a URL within a sentence ends. */
const WHOLE_URL = /^((?!service:)[\w+.-]+:\/\/(?!\[)[^/?#:]*:)[^/?#]+(?=@)/g
/** A password may have `/` or `@` without an escape. Digits before a path are a port, and the name of a service may have a colon. */
const IN_URL =
  /((?<!(?<![\w+.-])service):\/\/[^\s:/"[]{0,256}:)(?!\d+[/,?])(?:(?!:\/\/)[^\s"@]){1,2048}(?:@[^\s"/@]*)*(?=@)/g
/** `user:password@host:port` */
const WITHOUT_SCHEME = /((?:^|[\s"'(])[\w.-]+:)[^\s"/]{1,256}(?=@(?:[\w.-]+|\[[\da-f:.]+\]):\d{1,5}\b)/g
const IN_QUERY = /([?&;][\w-]*(?:password|secret|token)=)[^\s"&;)]+/gi
const PASSWORDS = [WHOLE_URL, IN_URL, WITHOUT_SCHEME, IN_QUERY]

/** Replaces the password of each address in a message with `***`. */
export const hidePasswords = (text: string): string =>
  /[@=]/.test(text) ? PASSWORDS.reduce((rest, password) => rest.replaceAll(password, '$1***'), text) : text
