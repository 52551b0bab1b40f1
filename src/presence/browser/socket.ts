import ReconnectingWebSocket from 'partysocket/ws'
import { Attempts, type Address, type Close } from './attempts.ts'

type Listener = (event: { readonly persisted?: boolean }) => void
type Method = 'addEventListener' | 'removeEventListener'
type Target = Partial<Record<Method, (type: string, listener: Listener) => void>>

/** What the socket uses of `window`. Node lacks it. */
const page = globalThis as unknown as Target & { readonly document?: Target }

// In the CommonJS build, the default import is the whole module.
const { default: Socket = ReconnectingWebSocket } = ReconnectingWebSocket as {
  default?: typeof ReconnectingWebSocket
}

/** The longest time of a timer. */
const NEVER_MS = 2 ** 31 - 1

export interface Connection {
  readonly socket: ReconnectingWebSocket
  readonly lastClose: () => Close
  /** Ends a connection whose server hangs, and opens the next one after a pause. */
  readonly giveUp: () => void
}

/** Opens a socket that connects again after a loss, and has no connection while its page is in the back/forward cache. */
export function connect(address: Address): Connection {
  // The random part spreads the pages of a lost server over time.
  const pauseMs = 500 + 1_000 * Math.random()
  let mustPause = false
  let isHidden = false
  let hideTimer: ReturnType<typeof setTimeout> | undefined

  const giveUp = (): void => {
    mustPause = true
    socket.reconnect()
  }
  const attempts = new Attempts(address, giveUp)
  const nextUrl = async (): Promise<string> => {
    // `reconnect` of partysocket does not wait.
    if (mustPause) await new Promise((resolve) => setTimeout(resolve, pauseMs))
    mustPause = false
    return attempts.url()
  }
  const socket = new Socket(nextUrl, [], {
    minReconnectionDelay: pauseMs,
    connectionTimeout: NEVER_MS,
    // No arrow function, because it is called with `new`.
    WebSocket: function (url: string): WebSocket {
      return attempts.open(url)
    },
  })
  const [close, reconnect] = [socket.close.bind(socket), socket.reconnect.bind(socket)]
  const stop = (code = 1000, reason?: string): void => {
    attempts.end({ code, reason: reason ?? '' })
    close(code, reason)
  }

  // The page's own listeners may still send. So the socket closes at the first event after `pagehide`, whose listener is added
  // last. Browsers differ in these events and in their order, and the timer is for one that fires none.
  const listenAfterHide = (method: Method): void => {
    page[method]?.('visibilitychange', onCached)
    page.document?.[method]?.('freeze', onCached)
    clearTimeout(hideTimer)
    if (method === 'addEventListener') hideTimer = setTimeout(onCached, 0)
  }
  const onCached = (): void => {
    listenAfterHide('removeEventListener')
    stop()
  }
  // The browser keeps the socket of a cached page open, and answers its pings. So the user would stay online.
  const onHide: Listener = ({ persisted }) => {
    if (!persisted) return
    isHidden = true
    if (socket.readyState === socket.OPEN) listenAfterHide('addEventListener')
    else stop()
  }
  const onShow = (): void => {
    if (!isHidden) return
    isHidden = false
    listenAfterHide('removeEventListener')
    socket.reconnect()
  }
  const listen = (method: Method): void => {
    page[method]?.('pagehide', onHide)
    page[method]?.('pageshow', onShow)
  }
  listen('addEventListener')
  socket.close = (code, reason): void => {
    listen('removeEventListener')
    listenAfterHide('removeEventListener')
    isHidden = false
    stop(code, reason)
  }
  socket.reconnect = (code, reason): void => {
    listen('addEventListener')
    if (isHidden) return
    attempts.end()
    reconnect(code, reason)
  }
  return { socket, lastClose: () => attempts.lastClose, giveUp }
}
