import ReconnectingWebSocket from 'partysocket/ws'
import { Attempts, type Address, type Close } from './attempts.ts'
import { UrlRequest } from './url-request.ts'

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
const GOING_AWAY = 1001
/** A later close after a click on a link is the server's own. */
const LINK_MS = 2_000

export interface Connection {
  readonly socket: ReconnectingWebSocket
  readonly lastClose: () => Close
  /** Firefox closes the socket as soon as a link is clicked, also if the page stays, as for a download. */
  readonly isClosedByLink: () => boolean
  /** Ends a connection whose server hangs, and opens the next one after a pause. */
  readonly giveUp: () => void
}

/**
 * Opens a socket that connects again after a loss, and has no connection while its page is in the back/forward cache.
 *
 * @param onStop - called when it stops connecting, or the program begins anew. Between two connections, no event says so
 * @param onReset - called when the program itself closes or reconnects, perhaps for another user
 */
export function connect(address: Address, onStop: () => void, onReset: () => void): Connection {
  // The random part spreads the pages of a lost server over time.
  const pauseMs = 500 + 1_000 * Math.random()
  let mustPause = false
  let isHidden = false
  let navigatedAt = -Infinity
  let hideTimer: ReturnType<typeof setTimeout> | undefined

  const giveUp = (): void => {
    mustPause = true
    restart()
  }
  const attempts = new Attempts(address, giveUp)
  const request: UrlRequest = new UrlRequest(
    () => socket.shouldReconnect,
    (error) => attempts.report(error),
  )
  const nextUrl = async (): Promise<string> => {
    // `reconnect` of partysocket does not wait.
    if (mustPause) await new Promise((resolve) => setTimeout(resolve, pauseMs))
    mustPause = false
    return request.first(() => attempts.url())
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
    request.pause()
    close(code, reason)
    onStop()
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
    restart()
  }
  const onNavigate = (): void => {
    navigatedAt = Date.now()
  }
  const listen = (method: Method): void => {
    page[method]?.('beforeunload', onNavigate)
    page[method]?.('pagehide', onHide)
    page[method]?.('pageshow', onShow)
  }
  listen('addEventListener')
  const reset = (): void => {
    request.outdate()
    onReset()
  }
  socket.close = (code, reason): void => {
    reset()
    listen('removeEventListener')
    listenAfterHide('removeEventListener')
    isHidden = false
    dropQueue(socket)
    stop(code, reason)
    // The listeners of the close may have sent more. If one has reconnected, that is for the new connection.
    if (!socket.shouldReconnect) dropQueue(socket)
  }
  socket.reconnect = (code, reason): void => {
    reset()
    restart(code, reason)
    onStop()
  }
  const restart = (code?: number, reason?: string): void => {
    listen('addEventListener')
    if (isHidden) return
    attempts.end()
    // partysocket ignores `reconnect` while it waits for a URL.
    request.hurry()
    reconnect(code, reason)
  }
  const isClosedByLink = (): boolean =>
    Date.now() - navigatedAt < LINK_MS && attempts.lastClose.code === GOING_AWAY
  return { socket, lastClose: () => attempts.lastClose, isClosedByLink, giveUp }
}

/** partysocket would send its queue on the next connection, which may be that of another user. */
function dropQueue(socket: ReconnectingWebSocket): void {
  // Any version of partysocket may be installed, and the older ones lack the method.
  const queue = socket as unknown as { drainQueuedMessages?: () => unknown; _messageQueue: unknown[] }
  if (queue.drainQueuedMessages === undefined) queue._messageQueue = []
  else queue.drainQueuedMessages()
}
