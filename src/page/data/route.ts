/** Parameters of a view: filters, sort order, selection. */
export type Params = Readonly<Record<string, string | undefined>>

/** What the page shows. It is all in the address, after the `#`: `#/services/Mail?state=ready`. */
export interface Route {
  readonly view: string
  /** The name of a service, or the id of a node. '': the view shows all. */
  readonly subject: string
  readonly params: Params
}

/** Reads an address. Never throws: a subject that is not percent-encoded is taken as it is. */
export function parseRoute(hash: string): Route {
  const [, view = '', subject = '', query = ''] = /^#\/([^/?]*)\/?([^?]*)\??(.*)$/s.exec(hash) ?? []
  return {
    view: view || 'services',
    subject: decode(subject),
    params: Object.fromEntries(new URLSearchParams(query)),
  }
}

/** The address of a view. Empty parameters are left out. */
export function hrefOf(view: string, subject = '', params: Params = {}): string {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(params)) if (value) query.set(name, value)
  return `#/${view}${subject && `/${encodeURIComponent(subject)}`}${query.size > 0 ? `?${query.toString()}` : ''}`
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
