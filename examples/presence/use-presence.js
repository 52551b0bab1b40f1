// A hook for React. It returns the view of `followPresence` and `forget`, and shares `status` with the server.
// It connects when `url` is set, and again when `url` or `key` changes.
// A function counts as the same `url` in every render, and each connection calls the latest one.

import { useCallback, useEffect, useRef, useState } from 'react'
import { followPresence, shareState } from 'rollcall/presence/browser'

const NOTHING = { isLive: false, rooms: {}, counts: {} }

export function usePresence(url, status, key) {
  const id = JSON.stringify([typeof url === 'function' || url, key])
  const text = JSON.stringify(status)
  const [state, setState] = useState()
  const latest = useRef()
  const link = useRef()
  const forget = useCallback((topic) => link.current?.socket.forget(topic), [])
  useEffect(() => {
    latest.current = url
  })
  useEffect(() => {
    if (!latest.current) return
    let isOpen = true
    const nextUrl = () => (typeof latest.current === 'function' ? latest.current() : latest.current)
    const socket = followPresence(nextUrl, (view) => isOpen && setState({ id, view }))
    link.current = { socket, share: shareState(socket) }
    return () => {
      isOpen = false
      socket.close()
      setState(undefined)
    }
  }, [id])
  useEffect(() => {
    if (text) link.current?.share({ status: JSON.parse(text) })
  }, [id, text])
  return { ...(state?.id === id ? state.view : NOTHING), forget }
}
