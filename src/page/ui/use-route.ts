import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { hrefOf, parseRoute, type Params, type Route } from '../data/route.ts'
import { TABS } from './header.tsx'

/** The address follows the filter after such a pause in typing, ms. Each change costs the browser time, and Safari limits them. */
const TYPING_PAUSE_MS = 250

/** The address that is not written yet, and the one that it will replace. */
let unwritten: { readonly next: string; readonly before: string } | undefined
let timer: ReturnType<typeof setTimeout> | undefined

/** A link that was followed meanwhile wins. */
const currentHash = (): string => (unwritten?.before === location.hash ? unwritten.next : location.hash)

function writeAddress(): void {
  clearTimeout(timer)
  if (unwritten?.before === location.hash) history.replaceState(null, '', unwritten.next)
  unwritten = undefined
}

/** The route in the address, and a function that changes its parameters. Another view starts at its top, with the focus on its title. */
export function useRoute(): readonly [Route, (changes: Params) => void] {
  const [hash, setHash] = useState(location.hash)
  const route = useMemo(() => parseRoute(hash), [hash])
  useLayoutEffect(() => {
    addEventListener('hashchange', () => setHash(location.hash))
    addEventListener('keydown', handleShortcut)
    // The user may be on the way to a link, or to the address bar.
    addEventListener('focusout', writeAddress)
  }, [])
  const isFirst = useRef(true)
  useLayoutEffect(() => {
    if (!isFirst.current) {
      scrollTo(0, 0)
      document.querySelector('h1')?.focus({ preventScroll: true })
    }
    isFirst.current = false
  }, [route.view, route.subject])
  useEffect(() => {
    document.title = `${document.querySelector('h1')?.textContent ?? ''} · rollcall`
  })
  const setParams = (changes: Params): void => {
    const { view, subject, params } = parseRoute(currentHash())
    const next = hrefOf(view, subject, { ...params, ...changes })
    setHash(next)
    unwritten = { next, before: location.hash }
    clearTimeout(timer)
    if (changes['q']) timer = setTimeout(writeAddress, TYPING_PAUSE_MS)
    else writeAddress()
  }
  return [route, setParams]
}

/** `/` moves the focus to the filter. A digit opens a tab. */
function handleShortcut(event: KeyboardEvent): void {
  const isTyping = event.target instanceof Element && event.target.closest('input, select, dialog') !== null
  if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return
  const tab = TABS[Number(event.key) - 1]
  if (tab !== undefined) location.hash = hrefOf(tab.toLowerCase())
  const filter = document.querySelector<HTMLInputElement>('#filter')
  if (event.key !== '/' || filter === null) return
  event.preventDefault()
  filter.focus()
  filter.select()
}
