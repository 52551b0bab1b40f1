import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { hrefOf, parseRoute, type Params, type Route } from '../data/route.ts'
import { TABS } from './header.tsx'

/** The route in the address, and a function that changes its parameters. Another view starts at its top, with the focus on its title. */
export function useRoute(): readonly [Route, (changes: Params) => void] {
  const [hash, setHash] = useState(location.hash)
  const route = useMemo(() => parseRoute(hash), [hash])
  useLayoutEffect(() => {
    addEventListener('hashchange', () => setHash(location.hash))
    addEventListener('keydown', handleShortcut)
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
    const { view, subject, params } = parseRoute(location.hash)
    const next = hrefOf(view, subject, { ...params, ...changes })
    setHash(next)
    history.replaceState(null, '', next)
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
